package onceproof.markers;

import java.util.ArrayList;
import java.util.List;

/**
 * What one producer id wrote into one partition, and the decisions of its coordinator that name the partition.
 *
 * Times are in milliseconds, and 0 or less where they are not known. A marker has the time of the partition's leader, and a
 * state that of the coordinator.
 */
final class ProducerLog {
    private static final long FAR_MS = 3_600_000; // more than the clocks of two brokers differ
    private static final long NEAR_MS = 5_000; // more than they differ as a rule

    final Extent extent;
    final Extent.Partition partition;
    final Producer producer;
    final List<Decision> decisions;
    final List<Span> spans = new ArrayList<>();
    /** The batches behind the last marker; null if there are none. */
    Span open;
    /** Whether the last state of its transactional id is an open transaction with this partition. */
    final boolean ongoing;
    /** The number of transactions that ended so long before the first known state that they are not in `spans`. */
    long forgotten;
    /** The epoch of its first batch, if that is the first one of its epoch; otherwise above all epochs. */
    private int firstEpoch = Integer.MAX_VALUE;

    ProducerLog(Extent extent, Extent.Partition partition, Producer producer, List<Decision> decisions, boolean ongoing) {
        this.extent = extent;
        this.partition = partition;
        this.producer = producer;
        this.decisions = decisions == null ? List.of() : decisions;
        this.ongoing = ongoing;
    }

    void addBatch(long offset, short epoch, long at, int sequence) {
        if (open == null && spans.isEmpty() && forgotten == 0 && sequence == 0) {
            firstEpoch = epoch;
        }
        Span before = open != null ? open : new Span(offset, 0, epoch, epoch, -1, false, (short) -1, -1, -1, at);
        open = new Span(before.first, before.batches + 1, (short) Math.min(epoch, before.lowest),
            (short) Math.max(epoch, before.highest), -1, false, (short) -1, -1, -1, before.at);
    }

    void addMarker(long offset, short epoch, long at, boolean commit, int coordinatorEpoch, int leaderEpoch) {
        Span data = open != null ? open : new Span(offset, 0, (short) -1, (short) -1, -1, false, epoch, -1, -1, at);
        open = null;
        if (producer.partial() && spans.isEmpty() && at > 0 && at < producer.knownFrom - FAR_MS && epoch <= producer.knownEpoch) {
            forgotten += Math.min(1, data.batches);
            return;
        }
        spans.add(new Span(data.first, data.batches, data.lowest, data.highest, offset, commit, epoch, coordinatorEpoch,
            leaderEpoch, at));
    }

    /** Whether all markers and decisions have times. */
    boolean timed() {
        return spans.stream().allMatch(each -> each.at > 0) && decisions.stream().allMatch(each -> each.at > 0)
            && (extent.stopped() || producer.statesEnd() > 0);
    }

    /**
     * The number of decisions at the beginning whose markers may be missing. A topic that was deleted and made again begins at
     * offset 0, and the decisions about the old one remain; only the times can show that. If they do not fit, a commit
     * shortly before the first marker is about this topic, provided that its batches are here from sequence number 0 on.
     */
    int mayBeCut(boolean byTime) {
        if (partition.cut()) {
            return decisions.size();
        }
        if (extent.ofRun() || !timed()) {
            return 0;
        }
        int count = 0;
        while (count < decisions.size() && (byTime || !ofThisTopic(decisions.get(count)))) {
            count++;
        }
        return count;
    }

    private boolean ofThisTopic(Decision decision) {
        return decision.commit && decision.dataEpoch() >= firstEpoch && decision.doneAt > partition.firstMarkerAt() - NEAR_MS;
    }

    /** Whether the batches of a span may be the first ones of a transaction that was committed later. */
    boolean committedLater(Span span, int next) {
        Decision decision = next < decisions.size() ? decisions.get(next) : null;
        return decision != null && decision.commit && decision.dataEpoch() == span.highest
            && (span.at <= 0 || decision.begunAt - NEAR_MS <= span.at);
    }

    /** Whether the order alone leaves open which marker is whose: before transaction version 2, many are alike. */
    boolean alike() {
        return decisions.stream().anyMatch(each -> each.version < 2);
    }

    /**
     * A record PrepareCommit or PrepareAbort. `done` says that its markers were written when the partition was read, and
     * `doneAt` is when the coordinator recorded that they are. `begunAt` is the time of the transaction's first state.
     */
    record Decision(long offset, short epoch, boolean commit, short version, boolean done, long at, long doneAt, long begunAt) {
        /** The epoch of the batches of a committed transaction (KIP-890). */
        int dataEpoch() {
            return version >= 2 ? epoch - 1 : epoch;
        }
    }

    /**
     * The batches up to a marker, with their lowest and highest epoch; there may be none. `at` is the time of the marker. If
     * the span is open, `marker` is -1, and `at` is the timestamp of its first batch.
     */
    record Span(long first, int batches, short lowest, short highest, long marker, boolean commit, short epoch,
        int coordinatorEpoch, int leaderEpoch, long at) {

        boolean ends(Decision decision) {
            return commit == decision.commit && epoch == decision.epoch;
        }

        /** Whether the marker was written while the decision was being carried out. */
        boolean inTime(Decision decision) {
            return at + Search.SKEW_MS >= decision.at && at - Search.SKEW_MS <= decision.doneAt;
        }

        boolean fits(Decision decision, boolean timed) {
            return ends(decision) && (!timed || inTime(decision));
        }

        boolean repeats(Span earlier) {
            return commit == earlier.commit && epoch == earlier.epoch;
        }
    }
}
