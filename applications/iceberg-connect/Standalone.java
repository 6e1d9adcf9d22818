import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.time.Duration;

import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.connect.cli.ConnectStandalone;

/**
 * Runs a standalone Connect worker: Standalone worker.properties connector.properties
 *
 * Beside it, a thread restarts failed tasks through the REST API, which Connect leaves to its operator.
 */
public final class Standalone {
    private static void restartFailedTasks(String connector) {
        var client = HttpClient.newBuilder()
            .version(HttpClient.Version.HTTP_1_1).proxy(HttpClient.Builder.NO_PROXY).build();
        var request = HttpRequest.newBuilder().header("Authorization", RestLogin.AUTHORIZATION).timeout(Duration.ofSeconds(30));
        var status = request.uri(URI.create(connector + "/status")).build();
        var restart = request.uri(URI.create(connector + "/restart?includeTasks=true&onlyFailed=true"))
            .POST(HttpRequest.BodyPublishers.noBody()).build();
        var text = HttpResponse.BodyHandlers.ofString();
        while (true) {
            Utils.sleep(2_000);
            try {
                if (client.send(status, text).body().contains("\"state\":\"FAILED\"")) {
                    System.err.println("restarting failed tasks: " + client.send(restart, text).statusCode());
                }
            } catch (IOException error) {
                System.err.println(connector + " does not answer: " + error);
            } catch (InterruptedException error) {
                return;
            }
        }
    }

    public static void main(String[] arguments) throws Exception {
        RestLogin.require(Path.of(arguments[0]));
        String connector = Utils.loadProps(arguments[0]).getProperty("listeners") + "/connectors/"
            + Utils.loadProps(arguments[1]).getProperty("name");
        var operator = new Thread(() -> restartFailedTasks(connector), "operator");
        operator.setDaemon(true);
        operator.start();
        ConnectStandalone.main(arguments);
    }
}
