package onceproof.values;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import onceproof.values.Values.*;
import org.apache.spark.sql.Row;

/** Compares whole records with those of a reference run, by structure. */
final class ReferenceComparison {
    private static final List<String> COLUMNS = List.of("key", "value");

    private final Decoder key;
    private final Decoder value;
    private final List<ValuePath> ignored = new ArrayList<>(); // their first step is "key" or "value"
    private final Structure structure;
    private final Differences differences;

    ReferenceComparison(JsonNode settings) {
        key = new Decoder(settings.get("key"));
        value = new Decoder(settings.get("value"));
        settings.path("ignore").forEach(steps -> ignored.add(new ValuePath(steps)));
        structure = new Structure(settings.path("tolerance").decimalValue(), false);
        differences = new Differences(COLUMNS, structure::same, settings.path("repeats").asBoolean());
    }

    List<Row> compare(List<?> expected, List<?> actual) {
        List<Object[]> rows = expected.stream().filter(Objects::nonNull).map(each -> columns((Row) each)).toList();
        List<Object[]> outputs = actual.stream().map(each -> each == null ? null : columns((Row) each)).toList();
        return differences.find(rows, outputs,
            each -> rows.size() > 1 ? 31 * structure.hash(each[0]) + structure.hash(each[1]) : 0);
    }

    List<String> varyingPaths(Row first, Row second) {
        Object[] a = columns(first), b = columns(second);
        Set<String> paths = new TreeSet<>();
        for (int column = 0; column < COLUMNS.size(); column++) {
            structure.differingPaths(a[column], b[column], COLUMNS.get(column), paths);
        }
        return new ArrayList<>(paths);
    }

    private Object[] columns(Row record) {
        Struct parts = new Struct();
        parts.put("key", decode(key, record.getAs("key")));
        parts.put("value", decode(value, record.getAs("value")));
        Map<?, ?> kept = parts;
        for (ValuePath path : ignored) {
            kept = (Map<?, ?>) path.remove(kept);
        }
        return COLUMNS.stream().map(kept::get).toArray();
    }

    private static Object decode(Decoder decoder, byte[] bytes) {
        Object decoded = decoder.decode(bytes);
        if (decoded instanceof Document document) {
            return document.value() == null ? document : document.value(); // a decoded null is not a tombstone
        }
        if (decoder.raw() && decoded instanceof Text text && Structure.container(text.json())) {
            return text.json();
        }
        return decoded;
    }
}
