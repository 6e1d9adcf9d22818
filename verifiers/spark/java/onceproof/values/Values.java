package onceproof.values;

import java.math.BigDecimal;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.Base64;
import java.util.LinkedHashMap;
import java.util.List;

/**
 * The kinds of values that are compared, besides null, Boolean, String, BigInteger (any integer type), BigDecimal,
 * Float, Double, List, and Map with keys of type String.
 */
final class Values {
    private Values() {}

    /** Bytes that are expected to be text, but need not be UTF-8: a string of Spark's, or a raw key or value. */
    static final class Text {
        final byte[] bytes;
        private String string;
        private Object json;
        private boolean parsed;

        Text(byte[] bytes) {
            this.bytes = bytes;
        }

        /** Null if the bytes are not UTF-8. */
        String string() {
            if (string == null) {
                string = utf8(bytes);
            }
            return string;
        }

        /** The text parsed as JSON, or an {@link Unreadable}. */
        Object json() {
            if (!parsed) {
                parsed = true;
                try {
                    json = Json.parse(requireUtf8(bytes));
                } catch (DecodeException error) {
                    json = new Unreadable(error.getMessage(), bytes);
                }
            }
            return json;
        }
    }

    /** A value of a binary type. */
    record Bytes(byte[] bytes) {
        String base64() {
            return Base64.getEncoder().encodeToString(bytes);
        }
    }

    /** A number in JSON, with its spelling. */
    record JsonNumber(String text, BigDecimal value) {
        boolean integral() {
            return text.chars().noneMatch(each -> each == '.' || each == 'e' || each == 'E');
        }
    }

    /** A timestamp or date; one without a zone is taken as UTC. {@code stored} is Avro's number, or null. */
    record Time(Instant instant, Kind kind, Long stored) {
        enum Kind { INSTANT, LOCAL, DATE }

        static Time ofDay(long day, Long stored) {
            return new Time(LocalDate.ofEpochDay(day).atStartOfDay().toInstant(ZoneOffset.UTC), Kind.DATE, stored);
        }

        String iso() {
            LocalDateTime local = LocalDateTime.ofInstant(instant, ZoneOffset.UTC);
            return switch (kind) {
                case INSTANT -> instant.toString();
                case LOCAL -> DateTimeFormatter.ISO_LOCAL_DATE_TIME.format(local);
                case DATE -> local.toLocalDate().toString();
            };
        }
    }

    /** A struct, an Avro record or a Protobuf message. Unlike in other maps, a null field is the same as none. */
    static final class Struct extends LinkedHashMap<String, Object> {
        private static final long serialVersionUID = 1;
    }

    /** A value of Spark's type VARIANT, as parsed JSON. */
    record Variant(Object json) {}

    /** A whole key or value that was decoded from {@code bytes}. {@code json} is its text if its format is JSON. */
    record Document(Object value, byte[] bytes, String json) {}

    /** What a path with {@code [*]} selects. */
    record Selection(List<Object> items) {}

    /** Bytes that could not be decoded. They equal no value of a model. */
    record Unreadable(String problem, byte[] bytes) {}

    /** Null if the bytes are not UTF-8. */
    static String utf8(byte[] bytes) {
        String text = new String(bytes, StandardCharsets.UTF_8);
        if (text.indexOf('\uFFFD') < 0) {
            return text;
        }
        try {
            return StandardCharsets.UTF_8.newDecoder().decode(ByteBuffer.wrap(bytes)).toString();
        } catch (CharacterCodingException error) {
            return null;
        }
    }

    static String requireUtf8(byte[] bytes) {
        String text = utf8(bytes);
        if (text == null) {
            throw new DecodeException("invalid UTF-8");
        }
        return text;
    }
}
