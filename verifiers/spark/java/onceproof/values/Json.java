package onceproof.values;

import com.fasterxml.jackson.core.JsonFactory;
import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.core.JsonToken;
import com.fasterxml.jackson.core.StreamReadConstraints;
import com.fasterxml.jackson.core.io.JsonStringEncoder;
import java.io.IOException;
import java.math.BigDecimal;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;
import java.util.TreeMap;
import onceproof.values.Values.*;

/** Strict JSON to values, and values to JSON. */
final class Json {
    static final int DEPTH_MAX = 500;
    static final int DIGITS_MAX = 10_000;
    static final String HEX = "hex:";
    private static final int EXPONENT_MAX = 1_000_000_000;
    private static final JsonFactory FACTORY = JsonFactory.builder()
        .disable(JsonFactory.Feature.CANONICALIZE_FIELD_NAMES) // names may be data, such as ids
        .streamReadConstraints(StreamReadConstraints.builder().maxNestingDepth(DEPTH_MAX).maxNumberLength(DIGITS_MAX)
            .maxStringLength(Integer.MAX_VALUE).maxNameLength(Integer.MAX_VALUE).build())
        .build();

    enum Style {
        /** The JSON form of a decoded value: bytes in Base64. */
        DATA,
        /** As DATA, but a JSON number with a fraction is rounded to a double, as by Spark's get_json_object. */
        SPARK,
        /** For people: bytes as text or in hexadecimal. */
        READABLE,
        /** As READABLE, with sorted fields and one spelling for each number. */
        CANONICAL
    }

    private Json() {}

    /** Throws DecodeException unless the text is exactly one JSON value without duplicate keys. */
    static Object parse(String text) {
        try (JsonParser parser = FACTORY.createParser(text)) {
            if (parser.nextToken() == null) {
                throw new DecodeException("invalid JSON: no value");
            }
            Object value = read(parser);
            if (parser.nextToken() != null) {
                throw new DecodeException("invalid JSON: more text follows the value");
            }
            return value;
        } catch (JsonProcessingException error) {
            String reason = error.getOriginalMessage()
                .replaceAll("(?s)( \\((start marker|for \\w+ starting)|: enable `).*", "");
            throw new DecodeException("invalid JSON: " + reason);
        } catch (IOException error) {
            throw DecodeException.of("invalid JSON", error);
        }
    }

    private static Object read(JsonParser parser) throws IOException {
        return switch (parser.currentToken()) {
            case START_OBJECT -> readObject(parser);
            case START_ARRAY -> readArray(parser);
            case VALUE_STRING -> parser.getText();
            case VALUE_NUMBER_INT, VALUE_NUMBER_FLOAT -> number(parser.getText());
            case VALUE_TRUE, VALUE_FALSE -> parser.getBooleanValue();
            default -> null;
        };
    }

    private static Object readObject(JsonParser parser) throws IOException {
        Map<String, Object> fields = new LinkedHashMap<>();
        while (parser.nextToken() != JsonToken.END_OBJECT) {
            String name = parser.currentName();
            if (fields.containsKey(name)) {
                throw new DecodeException("invalid JSON: duplicate key " + quote(name));
            }
            parser.nextToken();
            fields.put(name, read(parser));
        }
        return fields;
    }

    private static Object readArray(JsonParser parser) throws IOException {
        List<Object> items = new ArrayList<>();
        while (parser.nextToken() != JsonToken.END_ARRAY) {
            items.add(read(parser));
        }
        return items;
    }

    private static JsonNumber number(String text) {
        try {
            BigDecimal value = new BigDecimal(text);
            if (Math.abs((long) value.scale()) <= EXPONENT_MAX) {
                return new JsonNumber(text, value);
            }
        } catch (NumberFormatException error) {
            // the exponent does not fit into an int
        }
        throw new DecodeException("invalid JSON: exponent out of range: " + text);
    }

    static String write(Object value, Style style) {
        if (value instanceof Document document) {
            return write(document.value(), style);
        }
        if (value instanceof Variant variant) {
            return write(variant.json(), style);
        }
        if (value instanceof Selection selection) {
            return write(selection.items(), style);
        }
        if (value instanceof List<?> items) {
            StringJoiner out = new StringJoiner(",", "[", "]");
            items.forEach(item -> out.add(write(item, style)));
            return out.toString();
        }
        if (value instanceof Map<?, ?> fields) {
            StringJoiner out = new StringJoiner(",", "{", "}");
            Map<?, ?> ordered = style == Style.CANONICAL ? new TreeMap<>(fields) : fields;
            ordered.forEach((name, field) -> out.add(quote((String) name) + ":" + write(field, style)));
            return out.toString();
        }
        String string = string(value, style);
        return string != null ? quote(string) : literal(value, style);
    }

    /** As {@link #write}, but a string has no quotes, unless it has half of a surrogate pair and so is not Unicode. */
    static String writeUnquoted(Object value, Style style) {
        String string = string(value, style);
        return string != null && wellFormed(string) ? string : write(value, style);
    }

    /** The content of the JSON string that stands for a value; null if the value is not written as a string. */
    static String string(Object value, Style style) {
        if (value instanceof String string) {
            return string;
        }
        if (value instanceof Text text) {
            return text.string() != null ? text.string() : hex(text.bytes);
        }
        if (value instanceof Bytes bytes) {
            boolean data = style == Style.DATA || style == Style.SPARK;
            return data ? bytes.base64() : string(new Text(bytes.bytes()), style);
        }
        if (value instanceof Unreadable unreadable) {
            return "(" + unreadable.problem() + ") " + string(new Text(unreadable.bytes()), style);
        }
        if (value instanceof Time time) {
            return time.iso();
        }
        return Scalars.floating(value) && !Double.isFinite(((Number) value).doubleValue()) ? value.toString() : null;
    }

    private static String literal(Object value, Style style) {
        if (value == null || value instanceof Boolean) {
            return String.valueOf(value);
        }
        if (style == Style.CANONICAL) {
            return plain(Scalars.decimal(value).stripTrailingZeros());
        }
        if (value instanceof JsonNumber number) {
            boolean rounded = style == Style.SPARK && !number.integral();
            return rounded ? Double.toString(number.value().doubleValue()) : number.text();
        }
        return value instanceof BigDecimal decimal ? plain(decimal) : Scalars.shortest((Number) value);
    }

    private static String plain(BigDecimal number) {
        return Math.abs(number.scale()) <= 100 ? number.toPlainString() : number.toString();
    }

    static String hex(byte[] bytes) {
        return HEX + HexFormat.of().formatHex(bytes);
    }

    static boolean wellFormed(String text) {
        for (int at = 0; at < text.length(); at++) {
            if (Character.isSurrogate(text.charAt(at))) {
                return text.codePoints().noneMatch(Json::surrogate);
            }
        }
        return true;
    }

    static String quote(String text) {
        StringBuilder out = new StringBuilder("\"");
        new String(JsonStringEncoder.getInstance().quoteAsString(text)).codePoints().forEach(each -> {
            if (surrogate(each)) {
                out.append("\\u").append(Integer.toHexString(each));
            } else {
                out.appendCodePoint(each);
            }
        });
        return out.append('"').toString();
    }

    private static boolean surrogate(int codePoint) {
        return codePoint >= Character.MIN_SURROGATE && codePoint <= Character.MAX_SURROGATE;
    }
}
