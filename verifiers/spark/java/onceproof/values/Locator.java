package onceproof.values;

import com.fasterxml.jackson.databind.JsonNode;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import onceproof.values.Values.*;
import org.apache.spark.sql.Row;

/**
 * Where an output has a column of the model. {@code paths} is empty for the whole key, value or header. Each path after
 * the first selects in the JSON text that the one before has selected.
 */
record Locator(String column, String kind, List<ValuePath> paths) {
    static Locator of(JsonNode settings) {
        List<ValuePath> paths = new ArrayList<>();
        settings.get("paths").forEach(steps -> paths.add(new ValuePath(steps)));
        return new Locator(settings.get("column").asText(), settings.get("kind").asText(), paths);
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
        if (paths.isEmpty()) {
            return whole;
        }
        Object root = whole instanceof Text text ? text.json()
            : whole instanceof Document document ? document.value() : whole;
        Object found = select(paths.get(0), root);
        for (ValuePath inner : paths.subList(1, paths.size())) {
            Object parsed = found instanceof String json ? new Text(json.getBytes(StandardCharsets.UTF_8)).json() : found;
            found = select(inner, parsed);
        }
        return found;
    }

    private static Object select(ValuePath path, Object root) {
        return root instanceof Unreadable ? root : path.select(root);
    }
}
