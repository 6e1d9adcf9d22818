package onceproof.values;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.function.BiPredicate;
import java.util.function.ToIntFunction;
import org.apache.spark.sql.Row;
import org.apache.spark.sql.RowFactory;

/** Lists the outputs and the expected rows that have no match. Both are arrays of values, one for each column. */
record Differences(List<String> columns, BiPredicate<Object, Object> same, boolean repeats) {
    private static final int CANDIDATES_MAX = 200; // of the unmatched rows, among which the nearest is looked for

    /** A null among the outputs is skipped, but has an index. Equal rows and outputs must have the same hash. */
    List<Row> find(List<Object[]> rows, List<Object[]> outputs, ToIntFunction<Object[]> hash) {
        Matching matching = new Matching(hashes(rows, hash), hashes(outputs, hash),
            (row, output) -> outputs.get(output) != null && equal(rows.get(row), outputs.get(output)));
        Set<Object[]> unmatched = new LinkedHashSet<>(); // those that no entry shows come first
        for (int row = 0; row < rows.size(); row++) {
            if (!matching.hasOutput(row)) {
                unmatched.add(rows.get(row));
            }
        }
        Set<Object[]> shown = new HashSet<>();
        List<Row> entries = new ArrayList<>();
        for (int index = 0; index < outputs.size(); index++) {
            Object[] output = outputs.get(index);
            if (output == null || matching.hasRow(index) || repeats && matching.equalsAnyRow(index)) {
                continue;
            }
            Object[] row = nearest(unmatched, output);
            if (row != null) {
                shown.add(row);
                unmatched.remove(row);
                unmatched.add(row);
            }
            entries.add(entry(index, row, output));
        }
        unmatched.stream().filter(row -> !shown.contains(row)).forEach(row -> entries.add(entry(-1, row, null)));
        return entries;
    }

    private static int[] hashes(List<Object[]> all, ToIntFunction<Object[]> hash) {
        return all.stream().mapToInt(each -> each == null ? 0 : hash.applyAsInt(each)).toArray();
    }

    private boolean equal(Object[] row, Object[] output) {
        for (int column = 0; column < row.length; column++) {
            if (!same.test(row[column], output[column])) {
                return false;
            }
        }
        return true;
    }

    private List<String> differing(Object[] row, Object[] output) {
        List<String> names = new ArrayList<>();
        for (int column = 0; column < row.length; column++) {
            if (!same.test(row[column], output[column])) {
                names.add(columns.get(column));
            }
        }
        return names;
    }

    private Object[] nearest(Set<Object[]> rows, Object[] output) {
        Object[] nearest = null;
        int fewest = Integer.MAX_VALUE, seen = 0;
        for (Object[] row : rows) {
            int count = differing(row, output).size();
            if (count < fewest) {
                nearest = row;
                fewest = count;
            }
            if (fewest <= 1 || ++seen == CANDIDATES_MAX) {
                break;
            }
        }
        return nearest;
    }

    private Row entry(int index, Object[] row, Object[] output) {
        List<String> fields = row == null || output == null ? List.of() : differing(row, output);
        return RowFactory.create(index, Samples.of(columns, row, output), Samples.of(columns, output, row), fields);
    }
}
