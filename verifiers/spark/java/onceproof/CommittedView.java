package onceproof;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.Queue;

import org.apache.kafka.common.IsolationLevel;
import org.apache.kafka.common.errors.CorruptRecordException;
import org.apache.kafka.common.errors.KafkaStorageException;
import org.apache.kafka.common.errors.OffsetOutOfRangeException;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.errors.UnknownServerException;
import org.apache.kafka.common.message.FetchResponseData.AbortedTransaction;
import org.apache.kafka.common.message.FetchResponseData.PartitionData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.requests.FetchResponse;
import org.apache.kafka.common.utils.Time;

/**
 * Asks a leader what a read_committed consumer gets of a range, and returns what it does not get, as lines with tabs:
 *
 * <pre>
 *     dropped   topic  partition  first  last  producer id  offset of the aborted transaction  offset of the Fetch
 *     unserved  topic  partition  offset  the leader's answer
 * </pre>
 *
 * A consumer drops the transactional batches of a producer from an offset that the response lists as aborted, up to that
 * producer's next abort marker (KIP-98). An offset is unserved if the leader has answered each Fetch from it without a
 * batch, or with an error of its log, until the deadline. A leader that does not answer proves nothing: that is an
 * IOException. The deadline is shared, so that many such partitions take no longer than one.
 */
public final class CommittedView {
    private static final int PAUSE_MS = 200, ANSWERS_MIN = 2;

    private final Fetcher fetcher;
    private final long deadlineMs;
    private final List<String> found = new ArrayList<>();
    private boolean waited;

    private CommittedView(Fetcher fetcher, long deadlineMs) {
        this.fetcher = fetcher;
        this.deadlineMs = deadlineMs;
    }

    /** The lines for these ranges, each of which ends at its last stable offset. */
    public static String withheld(Map<String, String> options, String ranges) throws IOException {
        try (Fetcher fetcher = new Fetcher(options)) {
            CommittedView view = new CommittedView(fetcher, 1000 * Long.parseLong(options.get("deadline_s")));
            for (String line : ranges.lines().toList()) {
                view.read(Fetcher.Range.of(line));
            }
            return String.join("\n", view.found);
        }
    }

    private void read(Fetcher.Range range) throws IOException {
        fetcher.begin(range);
        long position = range.start(), movedMs = Time.SYSTEM.hiResClockMs();
        int refusals = 0;
        while (position < range.end()) {
            String seen = "no batch";
            try {
                PartitionData data = fetcher.once(position, IsolationLevel.READ_COMMITTED);
                long next = take(range, position, data);
                if (next > position) {
                    position = next;
                    movedMs = Time.SYSTEM.hiResClockMs();
                    refusals = 0;
                    continue;
                }
                refusals = data.highWatermark() > position ? refusals + 1 : 0; // a throttled client is told no watermark
            } catch (CorruptRecordException | KafkaStorageException | OffsetOutOfRangeException | UnknownServerException error) {
                if (error instanceof OffsetOutOfRangeException && fetcher.earliest() > position) {
                    position = fetcher.earliest();
                    continue;
                }
                seen = Errors.forException(error).name();
                refusals++;
            } catch (IOException | RetriableException error) {
                seen = error.getMessage();
                refusals = 0;
                fetcher.tryAnotherBroker();
            }
            boolean late = Time.SYSTEM.hiResClockMs() - movedMs > deadlineMs;
            if (refusals >= ANSWERS_MIN && (late || waited)) {
                waited = true;
                add("unserved", range, position, seen);
                return;
            }
            if (late && refusals == 0) {
                throw new IOException(range.place() + ": nothing came in " + deadlineMs / 1000 + " s from offset " + position
                    + " on, and the range ends at " + range.end() + "; last seen: " + seen);
            }
            Time.SYSTEM.sleep(PAUSE_MS);
        }
    }

    /** Notes the batches of a response that a consumer drops, and returns the offset of its next Fetch. */
    private long take(Fetcher.Range range, long from, PartitionData data) throws IOException {
        Queue<AbortedTransaction> coming = new PriorityQueue<>(Comparator.comparingLong(AbortedTransaction::firstOffset));
        coming.addAll(data.abortedTransactions() == null ? List.of() : data.abortedTransactions());
        Map<Long, Long> aborted = new HashMap<>(); // the first offset, by producer id
        Segment batch = new Segment(((MemoryRecords) FetchResponse.recordsOrFail(data)).buffer());
        long next = from;
        while (batch.next() && batch.first() < range.end()) {
            next = Math.max(next, batch.last() + 1);
            while (!coming.isEmpty() && coming.peek().firstOffset() <= batch.last()) {
                AbortedTransaction each = coming.remove();
                aborted.putIfAbsent(each.producerId(), each.firstOffset());
            }
            if (batch.control()) {
                if (batch.controlRecord().aborts()) {
                    aborted.remove(batch.producer());
                }
            } else if (batch.transactional() && batch.last() >= from && aborted.containsKey(batch.producer())) {
                add("dropped", range, batch.first(), batch.last(), batch.producer(), aborted.get(batch.producer()), from);
            }
        }
        return next;
    }

    private void add(String kind, Fetcher.Range range, Object... values) {
        StringBuilder line = new StringBuilder(kind + "\t" + range.topic() + "\t" + range.partition());
        for (Object each : values) {
            line.append('\t').append(each);
        }
        found.add(line.toString());
    }
}
