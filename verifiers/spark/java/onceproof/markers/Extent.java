package onceproof.markers;

import java.util.Map;
import java.util.Set;

/**
 * How far the logs reach, as `TransactionLogs` in verifiers/markers/logs.py describes it. Times are in milliseconds.
 *
 * @param partitions    those that are judged, by "topic/partition"
 * @param coordinators  the partitions of __transaction_state, by number
 * @param stopped       whether the logs of the coordinators have every decision about what was read
 * @param missing       whether partitions of __transaction_state may be missing
 * @param ofRun         whether the logs are those of one run, in which no topic is made again and nobody aborts by hand
 * @param committers    the producer ids that committed offsets of that run
 * @param shares        into how many tasks the partitions of a producer id are divided, by their numbers
 * @param owners        whether the decision of each span is wanted
 */
record Extent(Map<String, Partition> partitions, Map<Integer, Coordinator> coordinators, boolean stopped, boolean missing,
    boolean ofRun, Set<Long> committers, int shares, boolean owners) {

    static final long NEVER = Long.MAX_VALUE;

    Coordinator coordinator(int number) {
        return coordinators.containsKey(number) ? coordinators.get(number) : anyCoordinator();
    }

    /** What holds for a producer id that has no state: its states may have been in any partition. */
    Coordinator anyCoordinator() {
        long end = coordinators.values().stream().mapToLong(Coordinator::endMs).filter(each -> each >= 0).min().orElse(0);
        return new Coordinator(0, missing || coordinators.values().stream().anyMatch(Coordinator::cut), end, NEVER);
    }

    /** Whether its beginning is missing, whether its end may be, and the times of its first and last marker. */
    record Partition(String topic, int number, boolean cut, boolean endsEarly, long firstMarkerAt, long lastMarkerAt) { }

    /**
     * @param wholeFrom  the offset from which its decisions are matched
     * @param cut        whether records are missing
     * @param endMs      the time of its last record; -1 if it has none
     * @param doneBelow  the offset below which a record that completes a decision shows that its markers were read
     */
    record Coordinator(long wholeFrom, boolean cut, long endMs, long doneBelow) { }
}
