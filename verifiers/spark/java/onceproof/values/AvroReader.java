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
import java.util.Objects;
import onceproof.values.Values.*;
import org.apache.avro.LogicalTypes;
import org.apache.avro.NameValidator;
import org.apache.avro.Schema;
import org.apache.avro.io.BinaryDecoder;
import org.apache.avro.io.DecoderFactory;

/**
 * Reads Avro's binary encoding with the writer's schema, as values of the reader's (AvroResolution).
 *
 * GenericDatumReader is too tolerant for a verdict: it replaces invalid UTF-8, reads any byte as a boolean, and
 * allocates whatever length a damaged record claims.
 */
final class AvroReader implements Decoder.Reader {
    private static final int EMPTY_ITEMS_MAX = 1_000_000; // items such as null take no bytes

    private final Schema schema, readerSchema;
    private final boolean registry;
    private final AvroResolution resolution = new AvroResolution();

    /** Without a reader's schema, which is then empty, values are as the writer's says. */
    AvroReader(String writerJson, String readerJson, boolean registry) {
        schema = parse(writerJson);
        Schema declared = readerJson.isEmpty() ? schema : parse(readerJson);
        readerSchema = declared.equals(schema) ? schema : declared;
        this.registry = registry;
    }

    private static Schema parse(String json) {
        return new Schema.Parser(NameValidator.NO_VALIDATION).setValidateDefaults(false).parse(json);
    }

    @Override
    public Object read(byte[] payload) {
        try {
            if (registry && schema.getType() == Schema.Type.BYTES) { // Confluent's serializer writes no length
                return textOrBinary(schema, AvroResolution.match(schema, readerSchema), payload);
            }
            Input input = new Input(payload);
            Object value = input.read(schema, readerSchema, 0);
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

    private static Object textOrBinary(Schema writer, Schema reader, byte[] bytes) {
        if (reader.getType() == Schema.Type.STRING) {
            return Values.requireUtf8(bytes);
        }
        Schema schema = AvroResolution.meaning(writer, reader);
        if (schema.getLogicalType() instanceof LogicalTypes.Decimal decimal) {
            return new BigDecimal(new BigInteger(bytes), decimal.getScale());
        }
        // Avro ignores a decimal with a scale below 0 or above the precision. Kafka Connect writes and reads them.
        if ("decimal".equals(schema.getProp("logicalType")) && schema.getObjectProp("precision") instanceof Integer
            && Objects.requireNonNullElse(schema.getObjectProp("scale"), 0) instanceof Integer scale) {
            return new BigDecimal(new BigInteger(bytes), scale);
        }
        return new Bytes(bytes);
    }

    private static Object integer(Schema writer, Schema reader, long value) {
        if (reader.getType() == Schema.Type.FLOAT) {
            return (float) value;
        }
        if (reader.getType() == Schema.Type.DOUBLE) {
            return (double) value;
        }
        Schema schema = AvroResolution.meaning(writer, reader);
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

    private final class Input {
        final ByteArrayInputStream stream;
        private final BinaryDecoder decoder;
        private long itemsLeft;

        Input(byte[] payload) {
            stream = new ByteArrayInputStream(payload);
            decoder = DecoderFactory.get().directBinaryDecoder(stream, null);
            itemsLeft = (long) payload.length + EMPTY_ITEMS_MAX;
        }

        Object read(Schema writer, Schema wanted, int depth) throws IOException {
            if (depth > Json.DEPTH_MAX) {
                throw new DecodeException("more than " + Json.DEPTH_MAX + " levels of nesting");
            }
            Schema schema = writer.isUnion() ? choice(writer.getTypes(), "union") : writer;
            Schema reader = writer == wanted ? schema : AvroResolution.match(schema, wanted);
            return switch (schema.getType()) {
                case NULL -> null;
                case BOOLEAN -> bool();
                case INT -> integer(schema, reader, Math.toIntExact(decoder.readLong()));
                case LONG -> integer(schema, reader, decoder.readLong());
                case FLOAT -> real(reader, decoder.readFloat());
                case DOUBLE -> (Object) decoder.readDouble();
                case STRING, BYTES -> textOrBinary(schema, reader, bytes(decoder.readLong()));
                case FIXED -> textOrBinary(schema, reader, bytes(schema.getFixedSize()));
                case ENUM -> AvroResolution.symbol(choice(schema.getEnumSymbols(), "enum"), reader);
                case UNION -> throw new DecodeException("a union in a union");
                case ARRAY -> array(schema.getElementType(), reader.getElementType(), depth + 1);
                case MAP -> map(schema.getValueType(), reader.getValueType(), depth + 1);
                case RECORD -> schema == reader ? struct(schema, depth + 1) : resolved(schema, reader, depth + 1);
            };
        }

        private static Object real(Schema reader, float value) {
            return reader.getType() == Schema.Type.DOUBLE ? (Object) (double) value : (Object) value;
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

        private List<Object> array(Schema item, Schema wanted, int depth) throws IOException {
            List<Object> items = new ArrayList<>();
            for (long left = block(); left > 0; left = left > 1 ? left - 1 : block()) {
                items.add(read(item, wanted, depth));
            }
            return items;
        }

        private Map<String, Object> map(Schema value, Schema wanted, int depth) throws IOException {
            Map<String, Object> entries = new LinkedHashMap<>();
            for (long left = block(); left > 0; left = left > 1 ? left - 1 : block()) {
                String key = string();
                if (entries.containsKey(key)) {
                    throw new DecodeException("duplicate map key " + Json.quote(key));
                }
                entries.put(key, read(value, wanted, depth));
            }
            return entries;
        }

        private Struct struct(Schema schema, int depth) throws IOException {
            Struct fields = new Struct();
            for (Schema.Field field : schema.getFields()) {
                fields.put(field.name(), read(field.schema(), field.schema(), depth));
            }
            return fields;
        }

        private Struct resolved(Schema writer, Schema reader, int depth) throws IOException {
            AvroResolution.Fields plan = resolution.fields(writer, reader);
            Struct fields = new Struct();
            for (Schema.Field field : reader.getFields()) {
                byte[] absent = plan.defaults()[field.pos()];
                fields.put(field.name(), absent == null ? null : new Input(absent).read(field.schema(), field.schema(), depth));
            }
            for (Schema.Field field : writer.getFields()) {
                Schema.Field target = plan.targets()[field.pos()];
                Object value = read(field.schema(), target == null ? field.schema() : target.schema(), depth);
                if (target != null) {
                    fields.put(target.name(), value);
                }
            }
            return fields;
        }
    }
}
