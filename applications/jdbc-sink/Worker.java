import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;

import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.connect.cli.ConnectDistributed;

/**
 * Runs a distributed Connect worker: Worker worker.properties NAME.json ...
 *
 * Beside it, a thread does through the REST API what an operator would do. It creates each connector that does not
 * exist, and restarts failed tasks, which Connect does not do by itself.
 */
public final class Worker {
    private static final HttpClient CLIENT = HttpClient.newBuilder()
        .version(HttpClient.Version.HTTP_1_1).proxy(HttpClient.Builder.NO_PROXY).build();

    private static HttpResponse<String> send(HttpRequest.Builder request) throws IOException, InterruptedException {
        request.header("Authorization", RestLogin.AUTHORIZATION);
        request.header("Content-Type", "application/json").timeout(Duration.ofSeconds(30));
        return CLIENT.send(request.build(), HttpResponse.BodyHandlers.ofString());
    }

    private static void post(String url, String body) throws IOException, InterruptedException {
        var response = send(HttpRequest.newBuilder(URI.create(url)).POST(HttpRequest.BodyPublishers.ofString(body)));
        System.err.println("POST " + url + ": " + response.statusCode() + " " + response.body());
        if (response.statusCode() == 400) {
            Runtime.getRuntime().halt(1);  // the configuration is invalid, and the line above says why
        }
    }

    private static void reconcile(String url, String name, String config) throws IOException, InterruptedException {
        var status = send(HttpRequest.newBuilder(URI.create(url + "/" + name + "/status")));
        if (status.body().contains("\"error_code\":404")) {  // a worker that is starting has another 404, in HTML
            post(url, "{\"name\": \"" + name + "\", \"config\": " + config + "}");
        } else if (status.body().contains("\"state\":\"FAILED\"")) {
            post(url + "/" + name + "/restart?includeTasks=true&onlyFailed=true", "");
        }
    }

    private static void operate(String url, Map<String, String> connectors) {
        while (true) {
            Utils.sleep(2_000);
            try {
                for (var connector : connectors.entrySet()) {
                    reconcile(url, connector.getKey(), connector.getValue());
                }
            } catch (IOException error) {
                System.err.println(url + " does not answer: " + error);
            } catch (InterruptedException error) {
                return;
            }
        }
    }

    public static void main(String[] arguments) throws Exception {
        RestLogin.require(Path.of(arguments[0]));
        String url = Utils.loadProps(arguments[0]).getProperty("listeners") + "/connectors";
        var connectors = new LinkedHashMap<String, String>();
        for (int index = 1; index < arguments.length; index++) {
            Path file = Path.of(arguments[index]);
            connectors.put(file.getFileName().toString().replace(".json", ""), Files.readString(file));
        }
        var operator = new Thread(() -> operate(url, connectors), "operator");
        operator.setDaemon(true);
        operator.start();
        ConnectDistributed.main(new String[] {arguments[0]});
    }
}
