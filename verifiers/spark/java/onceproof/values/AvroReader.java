package onceproof.values;

import java.io.ByteArrayInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.time.Instant;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import onceproof.values.Values.*;
import org.apache.avro.LogicalTypes;
import org.apache.avro.NameValidator;
import org.apache.avro.Schema;
import org.apache.avro.io.BinaryDecoder;
import org.apache.avro.io.DecoderFactory;

/**
 * Reads Avro's binary encoding with the writer's schema.
 *
 * GenericDatumReader is too tolerant for a verdict: it replaces invalid UTF-8, reads any byte as a boolean, and
 * allocates whatever length a damaged record claims.
 */
final class AvroReader implements Decoder.Reader {
    private static final int EMPTY_ITEMS_MAX = 1_000_000; // items such as null take no bytes

    private final Schema schema;
    private final boolean registry;

    AvroReader(String json, boolean registry) {
        schema = new Schema.Parser(NameValidator.NO_VALIDATION).setValidateDefaults(false).parse(json);
        this.registry = registry;
    }

    @Override
    public Object read(byte[] payload) {
        try {
            if (registry && schema.getType() == Schema.Type.BYTES) { // Confluent's serializer writes no length
                return binary(schema, payload);
            }
            Input input = new Input(payload);
            Object value = input.read(schema, 0);
            if (input.stream.available() > 0) {
                throw new DecodeException(input.stream.available() + " bytes follow the value");
            }
            return value;
        } catch (EOFException error) {
            throw new DecodeException("invalid Avro: the bytes end within the value");
        } catch (IOException | RuntimeException error) {
            throw DecodeException.of("invalid Avro", error);
        }
    }

    private static Object binary(Schema schema, byte[] bytes) {
        if (schema.getLogicalType() instanceof LogicalTypes.Decimal decimal) {
            return new BigDecimal(new BigInteger(bytes), decimal.getScale());
        }
        return new Bytes(bytes);
    }

    private static Object integer(Schema schema, long value) {
        String logical = schema.getLogicalType() == null ? "" : schema.getLogicalType().getName();
        Time.Kind kind = logical.startsWith("local-") ? Time.Kind.LOCAL : Time.Kind.INSTANT;
        return switch (logical) {
            case "date" -> Time.ofDay(value, value);
            case "timestamp-millis", "local-timestamp-millis" -> new Time(Instant.ofEpochMilli(value), kind, value);
            case "timestamp-micros", "local-timestamp-micros" -> new Time(SparkValues.ofMicros(value), kind, value);
            case "timestamp-nanos", "local-timestamp-nanos" -> new Time(Instant.ofEpochSecond(0, value), kind, value);
            default -> BigInteger.valueOf(value);
        };
    }

    private static final class Input {
        final ByteArrayInputStream stream;
        private final BinaryDecoder decoder;
        private long itemsLeft;

        Input(byte[] payload) {
            stream = new ByteArrayInputStream(payload);
            decoder = DecoderFactory.get().directBinaryDecoder(stream, null);
            itemsLeft = (long) payload.length + EMPTY_ITEMS_MAX;
        }

        Object read(Schema schema, int depth) throws IOException {
            if (depth > Json.DEPTH_MAX) {
                throw new DecodeException("more than " + Json.DEPTH_MAX + " levels of nesting");
            }
            return switch (schema.getType()) {
                case NULL -> null;
                case BOOLEAN -> bool();
                case INT -> integer(schema, Math.toIntExact(decoder.readLong()));
                case LONG -> integer(schema, decoder.readLong());
                case FLOAT -> (Object) decoder.readFloat();
                case DOUBLE -> (Object) decoder.readDouble();
                case STRING -> string();
                case BYTES -> binary(schema, bytes(decoder.readLong()));
                case FIXED -> binary(schema, bytes(schema.getFixedSize()));
                case ENUM -> choice(schema.getEnumSymbols(), "enum");
                case UNION -> read(choice(schema.getTypes(), "union"), depth);
                case ARRAY -> array(schema.getElementType(), depth + 1);
                case MAP -> map(schema.getValueType(), depth + 1);
                case RECORD -> struct(schema, depth + 1);
            };
        }

        private boolean bool() throws IOException {
            byte value = bytes(1)[0];
            if (value != 0 && value != 1) {
                throw new DecodeException(String.format("0x%02x is not a boolean", value));
            }
            return value == 1;
        }

        private String string() throws IOException {
            return Values.requireUtf8(bytes(decoder.readLong()));
        }

        private byte[] bytes(long length) throws IOException {
            if (length < 0) {
                throw new DecodeException("negative length " + length);
            }
            if (length > stream.available()) {
                throw new EOFException();
            }
            return stream.readNBytes((int) length);
        }

        private <T> T choice(List<T> choices, String what) throws IOException {
            long index = decoder.readLong();
            if (index < 0 || index >= choices.size()) {
                throw new DecodeException(what + " index " + index + "; allowed: 0 to " + (choices.size() - 1));
            }
            return choices.get((int) index);
        }

        /** The number of items in the next block of an array or map; 0 at its end. */
        private long block() throws IOException {
            long count = decoder.readLong();
            if (count < 0) {
                count = Math.negateExact(count);
                decoder.readLong(); // the size of the block in bytes
            }
            if (count > itemsLeft) {
                throw new DecodeException("a block claims " + count + " items");
            }
            itemsLeft -= count;
            return count;
        }

        private List<Object> array(Schema item, int depth) throws IOException {
            List<Object> items = new ArrayList<>();
            for (long left = block(); left > 0; left = left > 1 ? left - 1 : block()) {
                items.add(read(item, depth));
            }
            return items;
        }

        private Map<String, Object> map(Schema value, int depth) throws IOException {
            Map<String, Object> entries = new LinkedHashMap<>();
            for (long left = block(); left > 0; left = left > 1 ? left - 1 : block()) {
                String key = string();
                if (entries.containsKey(key)) {
                    throw new DecodeException("duplicate map key " + Json.quote(key));
                }
                entries.put(key, read(value, depth));
            }
            return entries;
        }

        private Struct struct(Schema schema, int depth) throws IOException {
            Struct fields = new Struct();
            for (Schema.Field field : schema.getFields()) {
                fields.put(field.name(), read(field.schema(), depth));
            }
            return fields;
        }
    }
}
