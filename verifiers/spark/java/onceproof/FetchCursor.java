package onceproof;

import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashSet;
import java.util.Iterator;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;

import org.apache.kafka.common.IsolationLevel;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.message.FetchResponseData.AbortedTransaction;
import org.apache.kafka.common.message.FetchResponseData.PartitionData;
import org.apache.kafka.common.record.TimestampType;
import org.apache.kafka.common.record.internal.ControlRecordType;
import org.apache.kafka.common.record.internal.DefaultRecordBatch;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.RecordBatch;
import org.apache.kafka.common.requests.FetchResponse;
import org.apache.kafka.common.utils.BufferSupplier;

/**
 * The records that a consumer would return, read where they lie in the responses to Fetch, without an object for each.
 *
 * Like a consumer, it checks the CRC of each batch, and leaves out the batches of the transactions that a response lists
 * as aborted (KIP-98). It knows only the good case. At an error, a response without a batch, or a batch of an old message
 * format it ends early, and a consumer has to go on from `position`.
 */
final class FetchCursor extends Cursor {
    private static final int RECORDS = DefaultRecordBatch.RECORD_BATCH_OVERHEAD;

    private final Fetcher fetcher;
    private final ExecutorService network = Executors.newSingleThreadExecutor(); // the only thread that uses the fetcher
    private final IsolationLevel isolation;
    private final long end;
    private final PriorityQueue<AbortedTransaction> listed =
        new PriorityQueue<>(Comparator.comparingLong(AbortedTransaction::firstOffset));
    private final Set<Long> aborting = new HashSet<>();
    private final BufferSupplier buffers = BufferSupplier.create();
    private Iterator<? extends RecordBatch> batches = Collections.emptyIterator();
    private Future<PartitionData> asked;
    private long askedFrom;
    private ByteBuffer response;
    private int following; // where the next batch begins in the response
    private DefaultRecordBatch batch;
    private long baseOffset, baseTimestamp;
    private boolean appendTime;
    private byte[] bytes;
    private int at, limit, left, headersAt, headerCount;
    /** All records below this offset have been returned. */
    long position;

    FetchCursor(Map<String, String> options, Fetcher.Range range) {
        fetcher = new Fetcher(options);
        fetcher.begin(range);
        isolation = "read_committed".equals(options.get("kafka.isolation.level"))
            ? IsolationLevel.READ_COMMITTED : IsolationLevel.READ_UNCOMMITTED;
        position = range.start();
        end = range.end();
    }

    @Override
    boolean next() {
        try {
            while (position < end) {
                if (left == 0) {
                    nextBatch();
                    continue;
                }
                read();
                if (offset >= position) { // the first batch may begin before the range
                    position = offset + 1;
                    return offset < end;
                }
            }
        } catch (IOException | KafkaException | IndexOutOfBoundsException error) {
            left = 0; // the consumer tries again, and says what is wrong
        }
        return false;
    }

    private void nextBatch() throws IOException {
        if (batch != null) {
            position = Math.max(position, batch.nextOffset()); // compaction may have removed its last records
            batch = null;
            return;
        }
        if (!batches.hasNext()) {
            fetch();
        }
        if (!(batches.next() instanceof DefaultRecordBatch next)) {
            throw new IOException("an old message format");
        }
        int from = following;
        following += next.sizeInBytes();
        next.ensureValid();
        batch = next;
        if (!aborted() && !next.isControlBatch()) {
            open(from);
        }
    }

    private void fetch() throws IOException {
        long before = position;
        PartitionData data = answer(asked != null && askedFrom == position ? asked : ask(position));
        MemoryRecords records = (MemoryRecords) FetchResponse.recordsOrFail(data);
        response = records.buffer();
        following = response.arrayOffset() + response.position();
        batches = records.batches().iterator();
        listed.clear();
        aborting.clear();
        if (isolation == IsolationLevel.READ_COMMITTED && data.abortedTransactions() != null) {
            listed.addAll(data.abortedTransactions());
        }
        if (!batches.hasNext() || records.firstBatch().nextOffset() <= before) {
            throw new IOException("no new batch");
        }
        askedFrom = records.lastBatch().orElseThrow().nextOffset();
        asked = askedFrom < end ? ask(askedFrom) : null; // it arrives while these records are read
    }

    private Future<PartitionData> ask(long offset) {
        return network.submit(() -> fetcher.once(offset, isolation));
    }

    private static PartitionData answer(Future<PartitionData> asked) throws IOException {
        try {
            return asked.get(); // the fetcher has deadlines
        } catch (ExecutionException error) {
            throw new IOException(error);
        } catch (InterruptedException error) {
            Thread.currentThread().interrupt();
            throw new IOException(error);
        }
    }

    private boolean aborted() {
        while (!listed.isEmpty() && listed.peek().firstOffset() <= batch.lastOffset()) {
            aborting.add(listed.poll().producerId());
        }
        if (batch.isControlBatch()) {
            var marker = batch.iterator();
            if (marker.hasNext() && ControlRecordType.parse(marker.next().key()) == ControlRecordType.ABORT) {
                aborting.remove(batch.producerId());
            }
        }
        return batch.isTransactional() && aborting.contains(batch.producerId());
    }

    private void open(int from) throws IOException {
        left = batch.countOrNull();
        baseOffset = batch.baseOffset();
        appendTime = batch.timestampType() == TimestampType.LOG_APPEND_TIME;
        baseTimestamp = appendTime ? batch.maxTimestamp() : batch.baseTimestamp();
        if (batch.isCompressed() && left > 0) {
            try (InputStream records = batch.recordInputStream(buffers)) {
                bytes = records.readAllBytes();
            }
            at = 0;
            limit = bytes.length;
        } else {
            bytes = response.array();
            at = from + RECORDS;
            limit = following;
        }
    }

    /** Reads a record: length, attributes, timestamp and offset as differences, key, value and headers. */
    private void read() throws IOException {
        long recordEnd = varlong() + at;
        at++;
        long later = varlong();
        timestamp = appendTime ? baseTimestamp : baseTimestamp + later;
        offset = baseOffset + varlong();
        slice(key);
        slice(value);
        headerCount = (int) varlong();
        headersAt = at;
        for (int part = 2 * headerCount; part > 0; part--) {
            int length = length();
            at += Math.max(0, length);
        }
        if (at != recordEnd || at > limit || --left < 0 || left == 0 && at != limit) {
            throw new IOException("a damaged record");
        }
    }

    private void slice(Slice slice) {
        int length = length();
        slice.set(length < 0 ? null : bytes, at, length);
        at += Math.max(0, length);
    }

    private int length() {
        long length = varlong();
        if (length > limit - at) {
            throw new IndexOutOfBoundsException();
        }
        return (int) Math.max(-1, length);
    }

    private long varlong() {
        long zigzag = 0;
        int shift = 0;
        byte next;
        do {
            next = bytes[at++];
            zigzag |= (next & 0x7FL) << shift;
            shift += 7;
        } while (next < 0);
        return zigzag >>> 1 ^ -(zigzag & 1);
    }

    @Override
    int headers(Name name, Slice last) {
        int found = 0, recordEnd = at;
        last.bytes = null;
        at = headersAt;
        for (int index = 0; index < headerCount; index++) {
            int length = Math.max(0, length());
            boolean wanted = Arrays.equals(bytes, at, at + length, name.bytes(), 0, name.bytes().length);
            at += length;
            if (wanted) {
                slice(last);
                found++;
            } else {
                length = length();
                at += Math.max(0, length);
            }
        }
        at = recordEnd;
        return found;
    }

    @Override
    public void close() {
        network.execute(fetcher::close);
        network.shutdown();
        buffers.close();
    }
}
