package onceproof.markers;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

import org.apache.spark.sql.Row;

import onceproof.markers.ProducerLog.Decision;

/** What __transaction_state says of a producer id. Compaction leaves only its last state, so the first ones may be gone. */
final class Producer {
    private static final Set<String> OPEN = Set.of("Ongoing", "PrepareCommit", "PrepareAbort");
    private static final int OFFSET_BITS = 40;

    final long id;
    /** Its decisions, and whether its last state is an open transaction, by the partitions that they name. */
    final Map<String, List<Decision>> decisions = new HashMap<>();
    final Set<String> ongoing = new HashSet<>();
    long decided;
    /** The partition of __transaction_state with its states, and its transactional id; -1 and null if it has none. */
    int log = -1;
    String name;
    /** The lowest epoch and time of the states behind which none is missing, and the highest ones of all. */
    int knownEpoch = 1 << 15, lastEpoch = -1, timeoutMs;
    long knownFrom = Extent.NEVER, lastAt;

    private final Extent extent;
    private Extent.Coordinator coordinator;
    private boolean fromItsFirstState, inTransaction;
    private long begunAt; // of the present transaction; 0 if its first state is gone

    Producer(long id, Extent extent) {
        this.id = id;
        this.extent = extent;
        coordinator = extent.anyCoordinator();
    }

    /** Adds the next state. `details` is the column `state` of `Matcher`. */
    void add(int partition, long offset, short epoch, long at, Row details) {
        coordinator = log == partition ? coordinator : extent.coordinator(partition);
        log = partition;
        name = details.getString(0);
        timeoutMs = Math.max(timeoutMs, details.getInt(4));
        lastEpoch = Math.max(lastEpoch, epoch);
        lastAt = Math.max(lastAt, at);
        String state = details.getString(1), next = details.getString(5);
        if (next == null && OPEN.contains(state)) {
            ongoing.addAll(details.getList(2));
        }
        if (offset < coordinator.wholeFrom()) {
            return;
        }
        knownEpoch = Math.min(knownEpoch, epoch);
        if (!inTransaction) {
            begunAt = knownFrom == Extent.NEVER ? 0 : at;
        }
        inTransaction = OPEN.contains(state);
        knownFrom = Math.min(knownFrom, at);
        fromItsFirstState |= epoch == 0 && state.equals("Empty");
        if (state.equals("PrepareCommit") || state.equals("PrepareAbort")) {
            boolean done = next != null && !OPEN.contains(next) && details.getLong(6) < coordinator.doneBelow();
            Decision decision = new Decision(offset, epoch, state.equals("PrepareCommit"), details.getShort(3), done, at,
                next == null ? Extent.NEVER : details.getLong(7), begunAt);
            Set.copyOf(details.<String>getList(2))
                .forEach(place -> decisions.computeIfAbsent(place, any -> new ArrayList<>()).add(decision));
            decided++;
        }
    }

    /** Whether earlier decisions may be unknown. */
    boolean partial() {
        return coordinator.cut() && !fromItsFirstState;
    }

    /** The time of the last record of its coordinator's log. */
    long statesEnd() {
        return coordinator.endMs();
    }

    /** A number that no other decision has: its place in __transaction_state. */
    long number(Decision decision) {
        return ((long) log << OFFSET_BITS) + decision.offset();
    }
}
