package onceproof.values;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import onceproof.values.Values.*;

/** A path into a value. A step is a field's name, an index, or null for {@code [*]}; value_paths.py parses them. */
final class ValuePath {
    private static final Pattern PLAIN_NAME = Pattern.compile("[\\p{L}\\p{N}_@$-]+");

    private final List<Object> steps = new ArrayList<>();

    ValuePath(JsonNode steps) {
        for (JsonNode step : steps) {
            this.steps.add(step.isNull() ? null : step.isTextual() ? step.asText() : (Object) step.asInt());
        }
    }

    /** The step to a field, as it is written in a path. */
    static String step(String name) {
        if (PLAIN_NAME.matcher(name).matches()) {
            return "." + name;
        }
        boolean simple = name.indexOf('\'') < 0 && !name.isEmpty() && Json.quote(name).equals('"' + name + '"');
        return simple ? "['" + name + "']" : "[" + Json.quote(name) + "]";
    }

    /** What the path selects; null if that is missing. */
    Object select(Object value) {
        return select(value, 0);
    }

    private Object select(Object value, int at) {
        if (at == steps.size()) {
            return value;
        }
        Object step = steps.get(at);
        if (step instanceof String name) {
            return value instanceof Map<?, ?> fields ? select(fields.get(name), at + 1) : null;
        }
        if (!(value instanceof List<?> items)) {
            return null;
        }
        if (step instanceof Integer index) {
            return index < items.size() ? select(items.get(index), at + 1) : null;
        }
        boolean last = at + 1 == steps.size();
        boolean flatten = !last && steps.get(at + 1) == null; // as get_json_object does for [*][*]
        List<Object> selected = new ArrayList<>();
        for (Object item : items) {
            Object found = select(item, at + 1);
            if (found instanceof Selection inner && flatten) {
                selected.addAll(inner.items());
            } else if (found != null || last) {
                selected.add(found instanceof Selection inner ? inner.items() : found);
            }
        }
        return new Selection(selected);
    }

    /** A copy without the field that the path selects. An item becomes null, so that an array keeps its length. */
    Object remove(Object value) {
        return remove(value, 0);
    }

    @SuppressWarnings("unchecked")
    private Object remove(Object value, int at) {
        if (at == steps.size()) {
            return null;
        }
        Object step = steps.get(at);
        if (step instanceof String name && value instanceof Map<?, ?> fields && fields.containsKey(name)) {
            Map<String, Object> copy = value instanceof Struct ? new Struct() : new LinkedHashMap<>();
            copy.putAll((Map<String, Object>) fields);
            if (at + 1 == steps.size()) {
                copy.remove(name);
            } else {
                copy.put(name, remove(fields.get(name), at + 1));
            }
            return copy;
        }
        if (!(step instanceof String) && value instanceof List<?> items) {
            List<Object> copy = new ArrayList<>();
            for (Object item : items) {
                copy.add(step == null || step.equals(copy.size()) ? remove(item, at + 1) : item);
            }
            return copy;
        }
        return value;
    }
}
