package onceproof.values;

import com.fasterxml.jackson.databind.JsonNode;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import onceproof.values.Values.*;

/**
 * Gives each key one text, so that Spark can group by it. The key of a model or an output is read as the model's type.
 *
 *     k7    42    {"id":7}
 *     hex:ff00       bytes that are not UTF-8
 *     "hex:ff00"     text that begins like one of these forms
 *     invalid:abc    a key that cannot be read as the type
 */
final class Keys {
    private static final String INVALID = "invalid:";
    private static final DecodeException WRONG_TYPE = new DecodeException("not of the model's type");

    private Keys() {}

    static String text(Object key, JsonNode type) {
        try {
            Object typed = convert(key, type);
            return typed == null ? null : Json.writeUnquoted(typed, Json.Style.CANONICAL);
        } catch (DecodeException error) {
            if (key instanceof Unreadable unreadable) {
                return INVALID + escaped(unreadable.bytes());
            }
            return INVALID + (key instanceof Text text ? escaped(text.bytes) : Json.write(key, Json.Style.CANONICAL));
        }
    }

    private static Object convert(Object value, JsonNode type) {
        String kind = type.get("kind").asText();
        if (value instanceof Document document) {
            return convertDocument(document, type);
        }
        if (value instanceof Variant variant) {
            return convert(variant.json(), type);
        }
        if (value instanceof Selection selection) {
            List<Object> items = selection.items();
            boolean array = kind.equals("array") || items.size() > 1;
            return convert(array ? items : items.isEmpty() ? null : items.get(0), type);
        }
        if (value == null) {
            return null;
        }
        require(!(value instanceof Unreadable));
        return switch (kind) {
            case "text", "bytes" -> escaped(bytes(value));
            case "integer" -> required(Scalars.exact(Scalars.number(value)));
            case "decimal" -> required(Scalars.decimal(Scalars.number(value)));
            case "float" -> (Object) required(Scalars.rounded(required(Scalars.number(value)), true)).floatValue();
            case "double" -> wide(required(Scalars.number(value)));
            case "boolean" -> required(Scalars.bool(value));
            case "instant", "local", "date" -> time(required(Scalars.instant(value)), kind);
            case "array" -> array(Equality.parsed(value), type.get("item"));
            case "map", "struct" -> fields(Equality.parsed(value), type);
            case "variant" -> variant(Equality.parsed(value));
            default -> throw WRONG_TYPE;
        };
    }

    private static Object convertDocument(Document document, JsonNode type) {
        String kind = type.get("kind").asText();
        Object value = document.value();
        if (kind.equals("bytes") && !(value instanceof Bytes || value instanceof String)) {
            return escaped(document.bytes());
        }
        if (kind.equals("text") && !(value instanceof Bytes || value instanceof String)) {
            return convert(Decoder.unquoted(document), type);
        }
        require(value != null || document.json() == null || kind.equals("variant"));
        return convert(value, type);
    }

    private static byte[] bytes(Object value) {
        if (value instanceof Text text) {
            return text.bytes;
        }
        if (value instanceof Bytes bytes) {
            return bytes.bytes();
        }
        require(!(value instanceof String string) || Json.wellFormed(string));
        return Json.writeUnquoted(value, Json.Style.SPARK).getBytes(StandardCharsets.UTF_8);
    }

    private static String escaped(byte[] bytes) {
        String text = Values.utf8(bytes);
        if (text == null) {
            return Json.hex(bytes);
        }
        return text.startsWith(Json.HEX) || text.startsWith(INVALID) || text.startsWith("\"") ? Json.quote(text) : text;
    }

    /** The float 0.1 is the key of the double 0.1. */
    private static Double wide(Object number) {
        if (number instanceof Float single) {
            return Double.valueOf(Scalars.shortest(single));
        }
        return required(Scalars.rounded(number, false));
    }

    private static Time time(Instant instant, String kind) {
        if (kind.equals("date")) {
            require(instant.getNano() == 0 && instant.getEpochSecond() % 86_400 == 0);
            return new Time(instant, Time.Kind.DATE, null);
        }
        return new Time(instant, kind.equals("local") ? Time.Kind.LOCAL : Time.Kind.INSTANT, null);
    }

    private static Object variant(Object json) {
        require(!(json instanceof Unreadable));
        return new Variant(json);
    }

    private static List<Object> array(Object value, JsonNode itemType) {
        require(value instanceof List);
        List<Object> items = new ArrayList<>();
        ((List<?>) value).forEach(item -> items.add(convert(item, itemType)));
        return items;
    }

    private static Map<String, Object> fields(Object value, JsonNode type) {
        require(value instanceof Map);
        boolean struct = type.has("fields");
        Map<String, Object> fields = new LinkedHashMap<>();
        ((Map<?, ?>) value).forEach((name, field) -> {
            JsonNode fieldType = struct ? type.get("fields").get((String) name) : type.get("item");
            require(fieldType != null || field == null && value instanceof Struct);
            if (field != null || !struct && !(value instanceof Struct)) {
                fields.put((String) name, convert(field, fieldType));
            }
        });
        return fields;
    }

    private static void require(boolean fits) {
        if (!fits) {
            throw WRONG_TYPE;
        }
    }

    private static <T> T required(T value) {
        require(value != null);
        return value;
    }
}
