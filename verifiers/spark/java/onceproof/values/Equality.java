package onceproof.values;

import java.math.BigDecimal;
import java.math.BigInteger;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import onceproof.values.Values.*;

/** Whether an output's value equals a model's. The type of the model's value chooses the rule; values.py lists them. */
record Equality(BigDecimal tolerance) {
    boolean same(Object expected, Object actual) {
        if (actual instanceof Unreadable) {
            return false;
        }
        if (actual instanceof Document document) {
            return sameDocument(expected, document);
        }
        if (actual instanceof Selection selection) {
            return sameSelection(expected, selection.items());
        }
        if (actual instanceof Variant variant) {
            return same(expected, variant.json());
        }
        if (expected instanceof Variant variant) {
            return new Structure(tolerance, false).same(variant.json(), parsed(actual));
        }
        if (expected == null || actual == null) {
            return expected == actual;
        }
        if (expected instanceof Text text) {
            return sameText(text, actual);
        }
        if (expected instanceof Bytes bytes) {
            return sameBytes(bytes, actual);
        }
        if (expected instanceof List<?> items) {
            return parsed(actual) instanceof List<?> others && Structure.sameItems(items, others, this::same);
        }
        if (expected instanceof Map<?, ?> fields) {
            return parsed(actual) instanceof Map<?, ?> others && Structure.sameFields(fields, others, this::same);
        }
        if (expected instanceof Time time) {
            return time.instant().equals(Scalars.instant(actual));
        }
        if (expected instanceof Boolean) {
            return expected.equals(Scalars.bool(actual));
        }
        return sameNumber(expected, Scalars.number(actual));
    }

    static Object parsed(Object actual) {
        return actual instanceof Text text ? text.json() : actual;
    }

    private boolean sameDocument(Object expected, Document document) {
        Object value = document.value();
        if (expected == null) {
            return value == null && document.json() == null; // the JSON text null is not a tombstone
        }
        if (expected instanceof Bytes bytes) {
            boolean binary = value instanceof Bytes || value instanceof String;
            return Arrays.equals(bytes.bytes(), document.bytes()) || binary && sameBytes(bytes, value);
        }
        return same(expected, value) || expected instanceof Text text && sameAsJson(text, value);
    }

    /** get_json_object gives NULL if a wildcard selects nothing, and a single item without an array around it. */
    private boolean sameSelection(Object expected, List<Object> items) {
        if (expected == null) {
            return items.isEmpty();
        }
        if (same(expected, items)) {
            return true;
        }
        if (items.size() != 1 || expected instanceof List) {
            return false;
        }
        return expected instanceof Text text ? sameAsJson(text, items.get(0)) : same(expected, items.get(0));
    }

    private boolean sameText(Text expected, Object actual) {
        if (actual instanceof Bytes bytes && Arrays.equals(expected.bytes, bytes.bytes())) {
            return true;
        }
        boolean json = Scalars.numeric(actual) || actual instanceof Boolean || Structure.container(actual);
        return Structure.EXACT.same(expected, actual) || json && sameAsJson(expected, actual);
    }

    private boolean sameAsJson(Text expected, Object actual) {
        return new Structure(tolerance, true).same(expected.json(), actual);
    }

    private boolean sameBytes(Bytes expected, Object actual) {
        if (actual instanceof Bytes bytes) {
            return Arrays.equals(expected.bytes(), bytes.bytes());
        }
        return expected.base64().equals(actual) || sameText(new Text(expected.bytes()), actual);
    }

    private boolean sameNumber(Object expected, Object actual) {
        if (actual == null) {
            return false;
        }
        if (expected instanceof BigInteger) {
            return Scalars.within(Scalars.exact(expected), Scalars.exact(actual), BigDecimal.ZERO);
        }
        if (expected instanceof BigDecimal decimal) {
            return Scalars.within(decimal, Scalars.decimal(actual), tolerance)
                || Scalars.within(decimal, Scalars.exact(actual), tolerance);
        }
        return Scalars.sameNumber(expected, actual, tolerance);
    }
}
