package onceproof.values;

import java.util.List;
import java.util.StringJoiner;
import onceproof.values.Values.*;

/** Shows a row or an output as a JSON object. A long value becomes a string: an excerpt around the first difference. */
final class Samples {
    private static final int VALUE_MAX = 300, BEFORE = 100; // characters

    private Samples() {}

    /** {@code others} are the values that these are compared with, or null. */
    static String of(List<String> columns, Object[] values, Object[] others) {
        if (values == null) {
            return null;
        }
        StringJoiner out = new StringJoiner(",", "{", "}");
        for (int column = 0; column < values.length; column++) {
            Object other = others == null ? null : others[column];
            out.add(Json.quote(columns.get(column)) + ":" + show(values[column], other));
        }
        return out.toString();
    }

    private static String show(Object value, Object other) {
        String whole = Json.write(value, Json.Style.READABLE);
        if (whole.length() <= VALUE_MAX) {
            return whole;
        }
        String text = aligned(value, other), otherText = other == null ? text : aligned(other, value);
        int at = 0;
        while (at < text.length() && at < otherText.length() && text.charAt(at) == otherText.charAt(at)) {
            at++;
        }
        int start = text.equals(otherText) ? 0 : Math.max(0, at - BEFORE) & ~1; // two hexadecimal digits are one byte
        int end = Math.min(text.length(), start + VALUE_MAX);
        String prefix = start == 0 ? "" : text.startsWith(Json.HEX) ? Json.HEX + "..." : "...";
        start += splitsPair(text, start) ? 1 : 0;
        end += splitsPair(text, end) ? 1 : 0;
        return Json.quote(prefix + text.substring(start, end) + (end < text.length() ? "..." : ""));
    }

    private static boolean splitsPair(String text, int at) {
        return at > 0 && at < text.length() && Character.isSurrogatePair(text.charAt(at - 1), text.charAt(at));
    }

    /** The text of a value, in a form in which equal parts of the other value have the same text. */
    private static String aligned(Object value, Object other) {
        value = content(value);
        other = content(other);
        byte[] bytes = bytes(value), otherBytes = bytes(other);
        if (bytes != null && otherBytes != null && Values.utf8(otherBytes) == null) {
            return Json.hex(bytes);
        }
        if (value instanceof Text text && Structure.container(other) && Structure.container(text.json())) {
            value = text.json();
        }
        return Json.writeUnquoted(value, Json.Style.CANONICAL);
    }

    private static Object content(Object value) {
        return value instanceof Document document ? document.value()
            : value instanceof Variant variant ? variant.json() : value;
    }

    private static byte[] bytes(Object value) {
        return value instanceof Text text ? text.bytes : value instanceof Bytes bytes ? bytes.bytes() : null;
    }
}
