package onceproof;

import java.io.IOException;
import java.util.Arrays;
import java.util.Collections;
import java.util.Iterator;

import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.Record;
import org.apache.kafka.common.record.internal.RecordBatch;

/** The records that a consumer would have returned, from the segments of a replica. It checks the CRC of each batch. */
final class SegmentCursor extends Cursor {
    private final SegmentSource.Replica replica;
    private final boolean committedOnly;
    private final long start, end;
    private int index = -1;
    private Segment segment;
    private Markers markers;
    private Iterator<Record> records = Collections.emptyIterator();
    private Record record;

    SegmentCursor(SegmentSource.Replica replica, boolean committedOnly, long start, long end) {
        this.replica = replica;
        this.committedOnly = committedOnly;
        this.start = start;
        this.end = end;
    }

    @Override
    boolean next() throws IOException {
        do {
            while (!records.hasNext()) {
                if (!nextBatch()) {
                    return false;
                }
            }
            record = records.next();
        } while (record.offset() < start);
        offset = record.offset();
        timestamp = record.timestamp();
        key.set(record.key());
        value.set(record.value());
        return offset < end;
    }

    private boolean nextBatch() throws IOException {
        while (segment == null || !segment.next()) {
            close();
            if (index + 1 == replica.segments().size()) {
                return false;
            }
            SegmentSource.Piece piece = new SegmentSource.Piece(replica, ++index);
            segment = new Segment(piece.path(), true);
            markers = new Markers(piece, segment);
        }
        if (segment.control()) {
            markers.passed();
        } else if (!committedOnly || !segment.transactional() || committed()) {
            RecordBatch batch = MemoryRecords.readableRecords(segment.bytes().slice()).firstBatch();
            batch.ensureValid();
            records = batch.iterator();
        }
        return true;
    }

    private boolean committed() throws IOException {
        Markers.Marker marker = markers.after();
        return marker != null && marker.commits();
    }

    @Override
    int headers(Name name, Slice last) {
        return among(Arrays.asList(record.headers()), name, last);
    }

    @Override
    public void close() throws IOException {
        if (segment != null) {
            segment.close();
            markers.close();
            segment = null;
        }
    }
}
