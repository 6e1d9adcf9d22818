package onceproof.values;

import com.fasterxml.jackson.databind.JsonNode;
import java.math.BigInteger;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import onceproof.values.Values.*;

/** Decodes keys or values by a codec. Instances are shared by the tasks of an executor. */
final class Decoder {
    // Confluent's wire format: the magic byte 0 and the schema's id, or 1 and its GUID
    private static final int ID_BYTES = 5, GUID_BYTES = 17;

    private final JsonNode codec;
    private final JsonNode writerCodecs;
    private final String format;
    private final boolean registry;
    private final Map<ByteBuffer, Reader> readers = new ConcurrentHashMap<>(); // by the bytes that name a schema

    /** Reads a payload with one schema. Throws DecodeException. */
    interface Reader {
        Object read(byte[] payload);
    }

    Decoder(JsonNode settings) {
        codec = settings.get("codec");
        writerCodecs = settings.get("schemas");
        format = codec.get("format").asText();
        registry = codec.get("registry").asBoolean();
    }

    boolean raw() {
        return format.equals("raw");
    }

    /** Returns null for null, a Text (raw, bytes, text), a Document, or an Unreadable. */
    Object decode(byte[] data) {
        if (data == null) {
            return null;
        }
        try {
            return switch (format) {
                case "raw", "bytes" -> new Text(data);
                case "text" -> text(data);
                case "json", "avro", "protobuf" -> structured(data);
                default -> new Document(number(data), data, null);
            };
        } catch (DecodeException error) {
            return new Unreadable(error.getMessage(), data);
        }
    }

    /** The decoded value as JSON; a scalar without quotes if {@code unquoted}. Null if there is none. */
    String render(byte[] data, boolean unquoted) {
        Object decoded = decode(data);
        if (decoded instanceof Text text && !format.equals("bytes")) {
            return text.string();
        }
        if (decoded instanceof Text) {
            decoded = new Document(new Bytes(data), data, null);
        }
        if (!(decoded instanceof Document document)) {
            return null;
        }
        if (unquoted) {
            return unquoted(document);
        }
        return document.json() != null ? document.json() : Json.write(document.value(), Json.Style.DATA);
    }

    static String unquoted(Document document) {
        Object value = document.value();
        if (document.json() != null && (value == null || Structure.container(value))) {
            return document.json();
        }
        return value == null ? null : Json.writeUnquoted(value, Json.Style.DATA);
    }

    private static Text text(byte[] data) {
        Text text = new Text(data);
        if (text.string() == null) {
            throw new DecodeException("invalid UTF-8");
        }
        return text;
    }

    private Object number(byte[] data) {
        int size = switch (format) {
            case "short" -> 2;
            case "integer", "float" -> 4;
            case "long", "double" -> 8;
            default -> throw new IllegalArgumentException("unknown format " + format);
        };
        if (data.length != size) {
            throw new DecodeException("the format " + format + " has " + size + " bytes, not " + data.length);
        }
        if (format.equals("float")) {
            return ByteBuffer.wrap(data).getFloat();
        }
        return format.equals("double") ? (Object) ByteBuffer.wrap(data).getDouble() : new BigInteger(data);
    }

    private Document structured(byte[] data) {
        int length = registry ? prefixLength(data) : 0;
        Reader reader = readers.get(ByteBuffer.wrap(data, 0, length));
        if (reader == null) {
            byte[] prefix = Arrays.copyOf(data, length);
            reader = reader(registry ? writerCodec(prefix) : codec);
            readers.put(ByteBuffer.wrap(prefix), reader);
        }
        Object value = reader.read(registry ? Arrays.copyOfRange(data, length, data.length) : data);
        if (format.equals("json")) {
            return new Document(Json.parse((String) value), data, (String) value);
        }
        return new Document(value, data, null);
    }

    private static int prefixLength(byte[] data) {
        if (data.length > 0 && data[0] != 0 && data[0] != 1) {
            throw new DecodeException(
                String.format("magic byte 0x%02x; the Schema Registry's wire format has 0x00 or 0x01", data[0]));
        }
        int length = data.length > 0 && data[0] == 1 ? GUID_BYTES : ID_BYTES;
        if (data.length < length) {
            throw new DecodeException(data.length + " bytes; the Schema Registry's wire format has at least " + length);
        }
        return length;
    }

    /** The schemas are keyed by their prefix as an integer (schema_ids.py). */
    private JsonNode writerCodec(byte[] prefix) {
        ByteBuffer bytes = ByteBuffer.wrap(prefix);
        Object id = prefix.length == ID_BYTES ? bytes.getInt(1) : new UUID(bytes.getLong(1), bytes.getLong(9));
        JsonNode writer = writerCodecs.get(new BigInteger(1, prefix).toString());
        if (writer == null) {
            throw new DecodeException("unknown schema id " + id);
        }
        String registered = writer.get("format").asText();
        if (!registered.equals(format)) {
            throw new DecodeException("schema id " + id + " has the format " + registered + ", not " + format);
        }
        return writer;
    }

    private Reader reader(JsonNode writer) {
        if (format.equals("json")) {
            return Values::requireUtf8;
        }
        String schema = writer.get("schema").asText();
        try {
            if (format.equals("avro")) {
                return new AvroReader(schema, codec.get("schema").asText(), registry);
            }
            return new ProtobufReader(schema, registry ? null : writer.get("message").asText());
        } catch (Exception error) {
            DecodeException problem = DecodeException.of("invalid " + format + " schema", error);
            return payload -> {
                throw problem;
            };
        }
    }
}
