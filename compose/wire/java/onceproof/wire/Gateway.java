package onceproof.wire;

import java.io.BufferedInputStream;
import java.io.BufferedReader;
import java.io.DataInputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.LinkedBlockingQueue;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;

/**
 * The end of the request proxy towards a cluster that onceproof has not started. It holds the secured connections, so that
 * the clients of a run speak plaintext to 127.0.0.1, and it keeps them on their lane by rewriting the brokers' addresses.
 *
 * It reads lines of JSON from its standard input, answers each with the line {@code done}, and ends with that input:
 *
 * <pre>
 * {"settings": {…}, "brokers": {"1": ["kafka-1", 9093]}, "links": [{"port": 10001, "broker": 1, "lane": {"1": 10002}}]}
 * {"topics": […], "groups": […]}      what no request may change from now on ({@link Guard})
 * </pre>
 *
 * A link accepts connections on {@code port}; {@code lane} has the port at which its clients are to reach each broker. For a
 * request that it refuses it prints a line that says so, and closes the connection.
 */
public final class Gateway {
    private static final int BACKLOG = 1_000;
    private static final String ALLOWED = "org.apache.kafka.sasl.oauthbearer.allowed."; // the lists of oauth.py
    private static final ByteBuffer END = ByteBuffer.allocate(0);

    private final Map<Integer, InetSocketAddress> brokers = new ConcurrentHashMap<>();
    private final Brokers upstream;
    private volatile Guard guard = new Guard(new ObjectMapper().createObjectNode());

    private Gateway(JsonNode config) {
        Map<String, Object> settings = new HashMap<>();
        config.get("settings").fields().forEachRemaining(each -> settings.put(each.getKey(), each.getValue().asText()));
        config.get("brokers").fields().forEachRemaining(each -> brokers.put(Integer.valueOf(each.getKey()),
            InetSocketAddress.createUnresolved(each.getValue().get(0).asText(), each.getValue().get(1).asInt())));
        settings.forEach((name, value) -> {
            if (name.startsWith(ALLOWED)) {
                System.setProperty(name, (String) value);
            }
        });
        upstream = new Brokers(settings);
    }

    /** Serve until the standard input ends. */
    public static void main(String[] arguments) throws IOException {
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        ObjectMapper json = new ObjectMapper();
        JsonNode config = json.readTree(lines.readLine());
        Gateway gateway = new Gateway(config);
        for (JsonNode link : config.get("links")) {
            gateway.listen(link);
        }
        System.out.println("done");
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            gateway.guard = new Guard(json.readTree(line));
            System.out.println("done");
        }
        System.exit(0);
    }

    private void listen(JsonNode link) throws IOException {
        ServerSocket server = new ServerSocket(link.get("port").asInt(), BACKLOG, InetAddress.getByName(Addresses.HOST));
        Addresses addresses = new Addresses(link.get("lane"), brokers);
        Control.start("link " + server.getLocalPort(), () -> {
            while (true) {
                Socket client = server.accept();
                Control.start("requests", () -> serve(client, link.get("broker").asInt(), addresses));
            }
        });
    }

    private void serve(Socket client, int broker, Addresses addresses) throws IOException {
        Map<Integer, Frame> awaited = new ConcurrentHashMap<>();
        BlockingQueue<ByteBuffer> responses = new LinkedBlockingQueue<>();
        Brokers.Channel channel = upstream.connect(brokers.get(broker), responses::add, () -> responses.add(END));
        Control.start("responses", () -> respond(client, responses, awaited, addresses));
        try {
            client.setTcpNoDelay(true);
            DataInputStream in = new DataInputStream(new BufferedInputStream(client.getInputStream()));
            while (true) {
                Frame request = Frame.read(in);
                String refusal = guard.refusal(request);
                if (refusal != null) {
                    System.out.println(refusal);
                    return;
                }
                if (Addresses.areIn(request) && request.answered()) {
                    awaited.put(request.correlation, request.withoutRecords());
                }
                channel.send(ByteBuffer.wrap(request.bytes));
            }
        } finally {
            channel.close();
        }
    }

    private static void respond(Socket client, BlockingQueue<ByteBuffer> responses, Map<Integer, Frame> awaited,
        Addresses addresses) throws IOException, InterruptedException {
        try (client) {
            for (ByteBuffer response = responses.take(); response != END; response = responses.take()) {
                Frame request = awaited.remove(response.getInt(0));
                ByteBuffer given = request == null ? response : addresses.rewritten(request, response);
                client.getOutputStream()
                    .write(ByteBuffer.allocate(Integer.BYTES + given.remaining()).putInt(given.remaining()).put(given).array());
            }
        }
    }
}
