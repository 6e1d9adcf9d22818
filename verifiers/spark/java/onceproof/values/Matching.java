package onceproof.values;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;

/**
 * A maximum matching of outputs to rows. Equality is not transitive (tolerance, text that spells a number), so taking
 * the first equal row is not enough: an output may move earlier ones to other rows, but never unmatches them.
 *
 * Only a row and an output with the same hash are compared. If they come in the same order, each takes one comparison.
 */
final class Matching {
    private static final int NONE = -1;

    interface Equal {
        boolean test(int row, int output);
    }

    private static final class Bucket {
        final List<Integer> rows = new ArrayList<>();
        final Set<Integer> free = new LinkedHashSet<>();
        /** Rows from which no free row can be reached. Later matches do not change that. */
        final Set<Integer> exhausted = new LinkedHashSet<>();
    }

    private final Equal equal;
    private final int[] outputOf;
    private final int[] rowOf;
    private final int[] outputHashes;
    private final Map<Integer, Bucket> buckets = new HashMap<>();

    Matching(int[] rowHashes, int[] outputHashes, Equal equal) {
        this.equal = equal;
        this.outputHashes = outputHashes;
        outputOf = new int[rowHashes.length];
        rowOf = new int[outputHashes.length];
        Arrays.fill(outputOf, NONE);
        Arrays.fill(rowOf, NONE);
        for (int row = 0; row < rowHashes.length; row++) {
            Bucket bucket = buckets.computeIfAbsent(rowHashes[row], absent -> new Bucket());
            bucket.rows.add(row);
            bucket.free.add(row);
        }
        for (int output = 0; output < outputHashes.length; output++) {
            Bucket bucket = buckets.get(outputHashes[output]);
            if (bucket != null && !bucket.free.isEmpty()) {
                augment(output, bucket);
            }
        }
    }

    boolean hasRow(int output) {
        return rowOf[output] != NONE;
    }

    boolean hasOutput(int row) {
        return outputOf[row] != NONE;
    }

    boolean equalsAnyRow(int output) {
        Bucket bucket = buckets.get(outputHashes[output]);
        return bucket != null && bucket.rows.stream().anyMatch(row -> equal.test(row, output));
    }

    /** Searches breadth first for a chain of moves that ends in a free row. */
    private void augment(int start, Bucket bucket) {
        Map<Integer, Integer> wantedBy = new HashMap<>(); // row to output
        Queue<Integer> outputs = new ArrayDeque<>(List.of(start));
        while (!outputs.isEmpty()) {
            int output = outputs.remove();
            for (int row : bucket.free) {
                if (equal.test(row, output)) {
                    bucket.free.remove(row);
                    wantedBy.put(row, output);
                    move(row, wantedBy);
                    return;
                }
            }
            for (int row : bucket.rows) {
                boolean visited = wantedBy.containsKey(row) || bucket.exhausted.contains(row);
                if (hasOutput(row) && !visited && equal.test(row, output)) {
                    wantedBy.put(row, output);
                    outputs.add(outputOf[row]);
                }
            }
        }
        bucket.exhausted.addAll(wantedBy.keySet());
    }

    private void move(int freeRow, Map<Integer, Integer> wantedBy) {
        for (int row = freeRow; row != NONE;) {
            int output = wantedBy.get(row);
            int vacated = rowOf[output];
            rowOf[output] = row;
            outputOf[row] = output;
            row = vacated;
        }
    }
}
