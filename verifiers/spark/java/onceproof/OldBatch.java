package onceproof;

import java.nio.ByteBuffer;

import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.Record;
import org.apache.kafka.common.record.internal.RecordBatch;

/**
 * A batch of message format 0 or 1, which brokers wrote until 0.11, and for `message.format.version` until 3.9. Compacted
 * topics, __consumer_offsets among them, keep such batches for ever.
 *
 * It is one record, or a compressed wrapper whose own offset is that of its last record. It has no producer and is in no
 * transaction. One whose bytes are damaged counts as one record.
 */
record OldBatch(long first, long last, int records, long timestamp, long crc, boolean intact) {
    static final int MIN_BYTES = 26;
    private static final int MAGIC = 16, KEY = 18, TIMESTAMP_BYTES = 8;

    /** The batch that is all of the remaining bytes; null if the lengths of its key and value do not add up to that. */
    static OldBatch of(ByteBuffer remaining) {
        ByteBuffer bytes = remaining.slice();
        long at = KEY + TIMESTAMP_BYTES * bytes.get(MAGIC);
        for (int field = 0; field < 2; field++) {
            if (at + Integer.BYTES > bytes.limit()) {
                return null;
            }
            at += Integer.BYTES + (long) Math.max(0, bytes.getInt((int) at));
        }
        return at == bytes.limit() ? read(MemoryRecords.readableRecords(bytes).firstBatch()) : null;
    }

    private static OldBatch read(RecordBatch batch) {
        long last = batch.lastOffset(), first = last;
        int records = 0;
        try {
            batch.ensureValid();
            for (Record each : batch) {
                first = Math.min(first, each.offset());
                records++;
            }
        } catch (RuntimeException damaged) {
            return new OldBatch(last, last, 1, RecordBatch.NO_TIMESTAMP, batch.checksum(), false);
        }
        return new OldBatch(first, last, records, batch.maxTimestamp(), batch.checksum(), true);
    }
}
