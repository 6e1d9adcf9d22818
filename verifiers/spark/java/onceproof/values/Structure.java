package onceproof.values;

import java.math.BigDecimal;
import java.math.BigInteger;
import java.util.Arrays;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BiPredicate;
import onceproof.values.Values.*;

/**
 * Equality of two values of which neither has a model's type. Kinds are strict: "1" is not 1. A kind that JSON lacks
 * equals the string that stands for it in JSON.
 *
 * With {@code sparkNumbers}, the first value may have passed get_json_object, which rounds fractions to doubles.
 */
record Structure(BigDecimal tolerance, boolean sparkNumbers) {
    static final Structure EXACT = new Structure(BigDecimal.ZERO, false);

    static boolean container(Object value) {
        return value instanceof Map || value instanceof List;
    }

    boolean same(Object first, Object second) {
        if (second instanceof Variant variant) {
            return same(first, variant.json());
        }
        if (first == null || second == null) {
            return first == second;
        }
        if (first instanceof Map<?, ?> a) {
            return second instanceof Map<?, ?> b && sameFields(a, b, this::same);
        }
        if (first instanceof List<?> a) {
            return second instanceof List<?> b && sameItems(a, b, this::same);
        }
        if (Scalars.numeric(first) && Scalars.numeric(second)) {
            return sameNumber(first, second);
        }
        if (first instanceof Text a && second instanceof Text b) {
            return Arrays.equals(a.bytes, b.bytes);
        }
        if (first instanceof Bytes a && second instanceof Bytes b) {
            return Arrays.equals(a.bytes(), b.bytes());
        }
        if (first instanceof Unreadable a && second instanceof Unreadable b) {
            return Arrays.equals(a.bytes(), b.bytes());
        }
        if (first instanceof Document a && second instanceof Document b) {
            return same(a.value(), b.value());
        }
        if (first instanceof Time a && second instanceof Time b) {
            return a.instant().equals(b.instant());
        }
        return first instanceof Boolean ? first.equals(second) : spells(first, second) || spells(second, first);
    }

    private boolean sameNumber(Object first, Object second) {
        if (sparkNumbers && first instanceof JsonNumber a && !(second instanceof BigInteger)
            && !(second instanceof JsonNumber b && b.integral())
            && a.text().equals(String.valueOf(Scalars.rounded(second, false)))) {
            return true;
        }
        return Scalars.sameNumber(first, second, integral(first) && integral(second) ? BigDecimal.ZERO : tolerance);
    }

    private static boolean integral(Object number) {
        return number instanceof BigInteger || number instanceof JsonNumber json && json.integral();
    }

    private static boolean spells(Object string, Object value) {
        String text = Scalars.string(string);
        if (text == null) {
            return false;
        }
        if (value instanceof Time time) {
            return time.instant().equals(Scalars.iso(text));
        }
        if (value instanceof Bytes bytes) {
            return text.equals(bytes.base64());
        }
        return text.equals(Scalars.floating(value) ? Json.string(value, Json.Style.DATA) : Scalars.string(value));
    }

    static boolean sameItems(List<?> first, List<?> second, BiPredicate<Object, Object> same) {
        if (first.size() != second.size()) {
            return false;
        }
        for (int index = 0; index < first.size(); index++) {
            if (!same.test(first.get(index), second.get(index))) {
                return false;
            }
        }
        return true;
    }

    static boolean sameFields(Map<?, ?> first, Map<?, ?> second, BiPredicate<Object, Object> same) {
        for (Map.Entry<?, ?> field : first.entrySet()) {
            if (extra(first, second, field.getKey()) || !same.test(field.getValue(), second.get(field.getKey()))) {
                return false;
            }
        }
        return second.keySet().stream().noneMatch(name -> extra(second, first, name));
    }

    /** Whether only {@code fields} has a field of this name. */
    private static boolean extra(Map<?, ?> fields, Map<?, ?> other, Object name) {
        return fields.containsKey(name) && !other.containsKey(name)
            && !(fields instanceof Struct && fields.get(name) == null);
    }

    /** Adds the deepest paths at which two values differ. Arrays of different lengths differ as a whole. */
    void differingPaths(Object first, Object second, String path, Set<String> found) {
        if (first instanceof Map<?, ?> a && second instanceof Map<?, ?> b) {
            Set<Object> names = new LinkedHashSet<>(a.keySet());
            names.addAll(b.keySet());
            for (Object name : names) {
                String field = path + ValuePath.step((String) name);
                if (extra(a, b, name) || extra(b, a, name)) {
                    found.add(field);
                } else {
                    differingPaths(a.get(name), b.get(name), field, found);
                }
            }
        } else if (first instanceof List<?> a && second instanceof List<?> b && a.size() == b.size()) {
            for (int index = 0; index < a.size(); index++) {
                differingPaths(a.get(index), b.get(index), path + "[*]", found);
            }
        } else if (!same(first, second)) {
            found.add(path);
        }
    }

    /** A hash that equal values of one format share. */
    int hash(Object value) {
        int hash = 0;
        if (value instanceof Map<?, ?> fields) {
            for (Map.Entry<?, ?> field : fields.entrySet()) {
                hash += (field.getKey().hashCode() | 1) * hash(field.getValue());
            }
        } else if (value instanceof List<?> items) {
            for (Object item : items) {
                hash = 31 * hash + hash(item);
            }
        } else if (Scalars.numeric(value)) {
            Double single = tolerance.signum() > 0 ? null : Scalars.rounded(value, true);
            hash = single == null ? 0 : Float.hashCode(single.floatValue() + 0f); // -0 + 0 is 0
        } else if (value instanceof Time time) {
            hash = time.instant().toString().hashCode();
        } else if (value != null) {
            hash = Json.writeUnquoted(value, Json.Style.DATA).hashCode();
        }
        return hash;
    }
}
