package onceproof.values;

import com.fasterxml.jackson.core.io.NumberOutput;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.math.MathContext;
import java.time.DateTimeException;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalTime;
import java.time.ZoneOffset;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import onceproof.values.Values.*;

/** Reads a value as a number, boolean or instant, also from text that spells one. Each returns null if it is none. */
final class Scalars {
    private static final Pattern NUMBER = Pattern.compile("-?(0|[1-9][0-9]*)(\\.[0-9]+)?([eE][+-]?[0-9]{1,8})?");
    private static final Pattern TIME = Pattern.compile("([+-]?[0-9]{4,9}-[0-9]{2}-[0-9]{2})"
        + "(?:[T ]([0-9]{2}:[0-9]{2}(?::[0-9]{2}(?:\\.[0-9]{1,9})?)?)(Z|[+-][0-9:]{2,8})?)?");
    private static final BigDecimal MILLIS_MAX = BigDecimal.valueOf(Long.MAX_VALUE);

    private Scalars() {}

    static String string(Object value) {
        return value instanceof Text text ? text.string() : value instanceof String string ? string : null;
    }

    static boolean floating(Object value) {
        return value instanceof Double || value instanceof Float;
    }

    static boolean numeric(Object value) {
        return value instanceof Number || value instanceof JsonNumber;
    }

    /** A Number or a JsonNumber. */
    static Object number(Object value) {
        if (numeric(value)) {
            return value;
        }
        if (value instanceof Time time) {
            return time.stored() == null ? null : BigInteger.valueOf(time.stored());
        }
        String text = string(value);
        if (text == null || text.length() > Json.DIGITS_MAX) {
            return null;
        }
        return NUMBER.matcher(text).matches() ? new JsonNumber(text, new BigDecimal(text)) : nonFinite(text);
    }

    static Double nonFinite(String text) {
        return text.equals("NaN") || text.equals("Infinity") || text.equals("-Infinity") ? Double.valueOf(text) : null;
    }

    /** The exact value of a finite number. */
    static BigDecimal exact(Object number) {
        if (floating(number)) {
            double value = ((Number) number).doubleValue();
            return Double.isFinite(value) ? new BigDecimal(value) : null;
        }
        if (number instanceof BigInteger integer) {
            return new BigDecimal(integer);
        }
        return number instanceof JsonNumber json ? json.value() : (BigDecimal) number;
    }

    /** As {@link #exact}, but of a float or double the shortest decimal that identifies it, such as 0.1. */
    static BigDecimal decimal(Object number) {
        if (floating(number)) {
            return Double.isFinite(((Number) number).doubleValue()) ? new BigDecimal(shortest((Number) number)) : null;
        }
        return exact(number);
    }

    /** Before Java 19, Double.toString does not always give the fewest digits. */
    static String shortest(Number number) {
        if (number instanceof Float single) {
            return NumberOutput.toString(single.floatValue(), true);
        }
        return number instanceof Double wide ? NumberOutput.toString(wide.doubleValue(), true) : number.toString();
    }

    /** The nearest float or double; null if a finite number is beyond the range of that type. */
    static Double rounded(Object number, boolean single) {
        Number source = floating(number) ? (Number) number : exact(number);
        double value = single ? source.floatValue() : source.doubleValue();
        boolean finite = !floating(number) || Double.isFinite(source.doubleValue());
        return finite && Double.isInfinite(value) ? null : value;
    }

    /** Whether two numbers are equal in the less precise of their types, or differ by no more than the tolerance. */
    static boolean sameNumber(Object first, Object second, BigDecimal tolerance) {
        if (floating(first) || floating(second)) {
            boolean single = first instanceof Float || second instanceof Float;
            Double a = rounded(first, single), b = rounded(second, single);
            if (a != null && b != null && (a.doubleValue() == b.doubleValue() || a.isNaN() && b.isNaN())) {
                return true;
            }
        }
        return within(decimal(first), decimal(second), tolerance);
    }

    static boolean within(BigDecimal first, BigDecimal second, BigDecimal tolerance) {
        if (first == null || second == null) {
            return false;
        }
        // Without a MathContext, 1e999999999 - 1 would be written out.
        return first.compareTo(second) == 0
            || tolerance.signum() > 0 && first.subtract(second, MathContext.DECIMAL128).abs().compareTo(tolerance) <= 0;
    }

    static Boolean bool(Object value) {
        String text = string(value);
        if ("true".equals(text) || "false".equals(text)) {
            return Boolean.valueOf(text);
        }
        return value instanceof Boolean bool ? bool : null;
    }

    /** From a logical type, ISO 8601 text, or milliseconds since the epoch. */
    static Instant instant(Object value) {
        if (value instanceof Time time) {
            return time.instant();
        }
        BigDecimal millis = decimal(number(value));
        if (millis == null) {
            return string(value) == null ? null : iso(string(value));
        }
        if (millis.abs().compareTo(MILLIS_MAX) > 0 || millis.stripTrailingZeros().scale() > 6) {
            return null;
        }
        millis = millis.stripTrailingZeros();
        long nanos = millis.remainder(BigDecimal.ONE).movePointRight(6).longValue();
        return Instant.ofEpochMilli(millis.longValue()).plusNanos(nanos);
    }

    /** A space may stand for the T, as in SQL. Text without an offset is taken as UTC. */
    static Instant iso(String text) {
        Matcher parts = TIME.matcher(text);
        if (!parts.matches()) {
            return null;
        }
        try {
            LocalTime time = parts.group(2) == null ? LocalTime.MIDNIGHT : LocalTime.parse(parts.group(2));
            ZoneOffset offset = parts.group(3) == null ? ZoneOffset.UTC : ZoneOffset.of(parts.group(3));
            return LocalDate.parse(parts.group(1)).atTime(time).atOffset(offset)
                .withOffsetSameInstant(ZoneOffset.UTC).toInstant();
        } catch (DateTimeException error) {
            return null;
        }
    }
}
