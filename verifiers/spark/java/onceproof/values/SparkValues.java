package onceproof.values;

import java.math.BigInteger;
import java.time.Instant;
import java.time.LocalDateTime;
import java.time.ZoneOffset;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import onceproof.values.Values.*;
import org.apache.spark.sql.Row;
import scala.collection.Seq;
import scala.jdk.javaapi.CollectionConverters;

/** Converts the arguments of a UDF to values. value_types.py says in which form they come. */
final class SparkValues {
    private static final String TAG = "onceproof_";

    private SparkValues() {}

    static Object of(Object value) {
        if (value instanceof Row row) {
            boolean tagged = row.size() == 1 && row.schema().fields()[0].name().startsWith(TAG);
            return tagged ? tagged(row.schema().fields()[0].name().substring(TAG.length()), row.get(0)) : struct(row);
        }
        if (value instanceof Seq<?>) {
            List<Object> items = new ArrayList<>();
            list(value).forEach(item -> items.add(of(item)));
            return items;
        }
        if (value instanceof Long || value instanceof Integer || value instanceof Short || value instanceof Byte) {
            return BigInteger.valueOf(((Number) value).longValue());
        }
        if (value instanceof byte[] bytes) {
            return new Bytes(bytes);
        }
        if (value == null || value instanceof Number || value instanceof Boolean) {
            return value;
        }
        throw new IllegalArgumentException(value.getClass().getName() + " was not encoded by value_types.py");
    }

    /** The items of an array; none of NULL. */
    static List<?> list(Object array) {
        return array == null ? List.of() : CollectionConverters.asJava((Seq<?>) array);
    }

    static Instant ofMicros(long micros) {
        return Instant.EPOCH.plus(micros, ChronoUnit.MICROS);
    }

    private static Object tagged(String kind, Object value) {
        if (value == null) {
            return null;
        }
        return switch (kind) {
            case "text" -> new Text((byte[]) value);
            case "instant" -> new Time(ofMicros((Long) value), Time.Kind.INSTANT, null);
            case "local" -> new Time(((LocalDateTime) value).toInstant(ZoneOffset.UTC), Time.Kind.LOCAL, null);
            case "date" -> Time.ofDay((Integer) value, null);
            case "variant" -> new Variant(new Text((byte[]) value).json());
            case "map" -> map(value);
            case "struct" -> struct((Row) value);
            default -> throw new IllegalArgumentException("unknown tag " + kind);
        };
    }

    private static Struct struct(Row row) {
        Struct fields = new Struct();
        for (int index = 0; index < row.size(); index++) {
            fields.put(row.schema().fields()[index].name(), of(row.get(index)));
        }
        return fields;
    }

    private static Map<String, Object> map(Object entries) {
        Map<String, Object> map = new LinkedHashMap<>();
        for (Object each : list(entries)) {
            Row entry = (Row) each;
            map.put(Json.writeUnquoted(of(entry.get(0)), Json.Style.DATA), of(entry.get(1)));
        }
        return map;
    }
}
