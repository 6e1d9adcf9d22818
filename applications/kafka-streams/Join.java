import java.io.IOException;
import java.io.UncheckedIOException;

import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import org.apache.kafka.streams.StreamsBuilder;

/**
 * Adds the country of its customer to each order. Customers are a global table, which is loaded before the first order
 * is read. With JOIN=inner, the orders of guests, who are not in the table, are dropped.
 */
public final class Join {
    private static final ObjectMapper JSON = new ObjectMapper();

    private static ObjectNode parse(String json) {
        try {
            return (ObjectNode) JSON.readTree(json);
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    private static String customerOf(String key, String order) {
        return parse(order).get("customer").asText();
    }

    private static String enrich(String order, String customer) {
        String country = customer == null ? "unknown" : parse(customer).get("country").asText();
        return parse(order).put("country", country).toString();
    }

    public static void main(String[] arguments) throws IOException {
        var builder = new StreamsBuilder();
        var orders = builder.<String, String>stream("orders.v2");
        var customers = builder.<String, String>globalTable("customers");
        var enriched = System.getenv("JOIN").equals("inner")
            ? orders.join(customers, Join::customerOf, Join::enrich)
            : orders.leftJoin(customers, Join::customerOf, Join::enrich);
        enriched.to("orders.enriched");
        Launcher.start(builder, arguments[0]);
    }
}
