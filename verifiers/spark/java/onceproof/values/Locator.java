package onceproof.values;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.HashMap;
import java.util.Map;
import onceproof.values.Values.*;
import org.apache.spark.sql.Row;

/** Where an output has a column of the model. {@code path} is null for the whole key, value or header. */
record Locator(String column, String kind, ValuePath path) {
    static Locator of(JsonNode settings) {
        ValuePath path = settings.get("path").isNull() ? null : new ValuePath(settings.get("path"));
        return new Locator(settings.get("column").asText(), settings.get("kind").asText(), path);
    }

    /** An output, of which each part is decoded once, when it is first needed. */
    static final class Output {
        private final Row record;
        private final Decoder key;
        private final Decoder value;
        private final Map<String, Object> parts = new HashMap<>();

        Output(Row record, Decoder key, Decoder value) {
            this.record = record;
            this.key = key;
            this.value = value;
        }

        Object part(String kind) {
            return parts.computeIfAbsent(kind, absent -> {
                byte[] bytes = record.getAs(kind);
                if (kind.equals("header")) {
                    return bytes == null ? null : new Text(bytes);
                }
                return (kind.equals("key") ? key : value).decode(bytes);
            });
        }
    }

    Object find(Output output) {
        if (kind.equals("sql")) {
            Row computed = output.record.getAs("computed");
            Object value = computed == null ? null : SparkValues.of(computed.getAs(column));
            return value instanceof Bytes bytes ? new Text(bytes.bytes()) : value; // as a raw value
        }
        Object whole = output.part(kind);
        if (path == null) {
            return whole;
        }
        Object root = whole instanceof Text text ? text.json()
            : whole instanceof Document document ? document.value() : whole;
        return root instanceof Unreadable ? root : path.select(root);
    }
}
