package onceproof.values;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.math.BigInteger;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import onceproof.values.Values.Document;
import onceproof.values.Values.Unreadable;
import org.apache.spark.sql.Row;
import org.apache.spark.sql.api.java.UDF2;
import org.apache.spark.sql.api.java.UDF3;

/**
 * The UDFs of values.py. The first argument of each is a literal with its settings: a digest, then JSON. It is binary,
 * which Spark does not copy for each row, and it is parsed only if the digest is not in the cache.
 */
public final class Functions {
    private static final int DIGEST_BYTES = 32, CACHE_MAX = 256;
    private static final ObjectMapper MAPPER = new ObjectMapper();
    private static final Map<String, Object> CACHE = new ConcurrentHashMap<>();

    private Functions() {}

    @SuppressWarnings("unchecked")
    private static <T> T configured(byte[] settings, Function<JsonNode, T> build) {
        if (CACHE.size() > CACHE_MAX) {
            CACHE.clear();
        }
        return (T) CACHE.computeIfAbsent(new String(settings, 0, DIGEST_BYTES, StandardCharsets.ISO_8859_1), absent -> {
            try {
                return build.apply(MAPPER.readTree(settings, DIGEST_BYTES, settings.length - DIGEST_BYTES));
            } catch (IOException error) {
                throw new UncheckedIOException(error);
            }
        });
    }

    public static final class Problem implements UDF2<byte[], byte[], String> {
        @Override
        public String call(byte[] settings, byte[] data) {
            return configured(settings, Decoder::new).decode(data) instanceof Unreadable found ? found.problem() : null;
        }
    }

    public static final class AsJson implements UDF2<byte[], byte[], String> {
        @Override
        public String call(byte[] settings, byte[] data) {
            return configured(settings, Decoder::new).render(data, false);
        }
    }

    private record FieldSettings(Decoder decoder, ValuePath path) {
        static FieldSettings of(JsonNode settings) {
            return new FieldSettings(new Decoder(settings), new ValuePath(settings.get("path")));
        }
    }

    /** The text of a field that is a string or an integer; null for any other. */
    public static final class PlainField implements UDF2<byte[], byte[], String> {
        @Override
        public String call(byte[] settings, byte[] data) {
            FieldSettings field = configured(settings, FieldSettings::of);
            Object found = field.decoder().decode(data) instanceof Document whole ? field.path().select(whole.value()) : null;
            return found instanceof BigInteger || found instanceof String text && Json.wellFormed(text) ? found.toString() : null;
        }
    }

    public static final class AsText implements UDF2<byte[], byte[], String> {
        @Override
        public String call(byte[] settings, byte[] data) {
            return configured(settings, Decoder::new).render(data, true);
        }
    }

    public static final class KeyOfModel implements UDF2<byte[], Object, String> {
        @Override
        public String call(byte[] settings, Object key) {
            return Keys.text(SparkValues.of(key), configured(settings, type -> type));
        }
    }

    private record KeySettings(JsonNode type, Locator locator, Decoder key, Decoder value) {
        static KeySettings of(JsonNode settings) {
            Decoder key = new Decoder(settings.get("key")), value = new Decoder(settings.get("value"));
            return new KeySettings(settings.get("type"), Locator.of(settings.get("locator")), key, value);
        }
    }

    public static final class KeyOfOutput implements UDF2<byte[], Row, String> {
        @Override
        public String call(byte[] settings, Row record) {
            if (record == null) {
                return null;
            }
            KeySettings keys = configured(settings, KeySettings::of);
            return Keys.text(keys.locator().find(new Locator.Output(record, keys.key(), keys.value())), keys.type());
        }
    }

    public static final class ModelDifferences implements UDF3<byte[], Object, Object, List<Row>> {
        @Override
        public List<Row> call(byte[] settings, Object expected, Object actual) {
            return configured(settings, ModelComparison::new)
                .compare(SparkValues.list(expected), SparkValues.list(actual));
        }
    }

    public static final class ReferenceDifferences implements UDF3<byte[], Object, Object, List<Row>> {
        @Override
        public List<Row> call(byte[] settings, Object expected, Object actual) {
            return configured(settings, ReferenceComparison::new)
                .compare(SparkValues.list(expected), SparkValues.list(actual));
        }
    }

    public static final class VaryingPaths implements UDF3<byte[], Row, Row, List<String>> {
        @Override
        public List<String> call(byte[] settings, Row first, Row second) {
            if (first == null || second == null) {
                return List.of();
            }
            return configured(settings, ReferenceComparison::new).varyingPaths(first, second);
        }
    }
}
