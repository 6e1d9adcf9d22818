package onceproof;

import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Objects;
import java.util.zip.CRC32C;

import org.apache.kafka.common.utils.ByteUtils;

/**
 * The record batches of a segment file or of a Fetch response, one after the other, by their headers: message format 2,
 * "Record Batch" in Kafka's documentation of the message format. `OldBatch` reads the formats 0 and 1.
 *
 * Only the header of a batch is read, unless its CRC is asked for, and the record of a control batch. The segment ends
 * at the first batch that is not complete, or of an unknown format: `rest` is the number of bytes from there.
 */
final class Segment implements Closeable {
    private static final int PREFIX = 12; // base offset and length, which the length does not count
    private static final int LENGTH = 8, LEADER_EPOCH = 12, MAGIC = 16, CRC = 17, ATTRIBUTES = 21, LAST = 23, TIME = 35;
    private static final int PRODUCER = 43, EPOCH = 51, SEQUENCE = 53, RECORDS = 57, HEADER = 61;
    private static final int TRANSACTIONAL = 0x10, CONTROL = 0x20, DELETE_HORIZON = 0x40;
    private static final byte FORMAT = 2, NONE = -1;
    private static final int WINDOW = 4 << 10, WHOLE_WINDOW = 1 << 20; // bytes that are read at a time

    private final FileChannel file; // null: the window has everything
    private final long size;
    private final boolean whole;
    private ByteBuffer window;
    private long windowAt;
    private long following; // the place of the next batch in the file
    private int length; // of the present batch, with its prefix
    private int header; // the place of the present batch in the window
    private OldBatch old; // null: the present batch has format 2

    /** `whole` says that the bytes of all batches will be asked for. */
    Segment(Path path, boolean whole) throws IOException {
        file = FileChannel.open(path, StandardOpenOption.READ);
        size = file.size();
        this.whole = whole;
        window = ByteBuffer.allocate(whole ? WHOLE_WINDOW : WINDOW).limit(0);
    }

    /** The batches in the remaining bytes of a buffer. */
    Segment(ByteBuffer batches) {
        file = null;
        window = batches.slice();
        size = window.limit();
        whole = true;
    }

    /** Moves to the next batch; false if there is no complete one. */
    boolean next() throws IOException {
        if (rest() < OldBatch.MIN_BYTES) {
            return false;
        }
        header = load(following, (int) Math.min(HEADER, rest()));
        long bytes = PREFIX + (long) window.getInt(header + LENGTH);
        byte format = window.get(header + MAGIC);
        if (format < 0 || format > FORMAT || bytes < (format == FORMAT ? HEADER : OldBatch.MIN_BYTES) || bytes > rest()) {
            return false;
        }
        old = null;
        if (format < FORMAT) {
            header = load(following, (int) bytes);
            old = OldBatch.of(window.slice(header, (int) bytes));
            if (old == null) {
                return false;
            }
        }
        length = (int) bytes;
        following += bytes;
        return true;
    }

    long size() {
        return size;
    }

    /** The number of bytes behind the present batch; after the last one, those that are no complete batch. */
    long rest() {
        return size - following;
    }

    /** Whether the rest begins with zeros, as in a segment that the broker has preallocated (`log.preallocate`). */
    boolean restIsUnused() throws IOException {
        int bytes = (int) Math.min(rest(), WINDOW);
        return window.slice(load(following, bytes), bytes).equals(ByteBuffer.allocate(bytes));
    }

    /** Goes on behind the present batch of another cursor over the same file, unless it is further already. */
    void catchUp(Segment other) {
        following = Math.max(following, other.following);
    }

    long first() {
        return old != null ? old.first() : window.getLong(header);
    }

    long last() {
        return old != null ? old.last() : first() + window.getInt(header + LAST);
    }

    int records() {
        return old != null ? old.records() : window.getInt(header + RECORDS);
    }

    long producer() {
        return old != null ? NONE : window.getLong(header + PRODUCER);
    }

    short epoch() {
        return old != null ? NONE : window.getShort(header + EPOCH);
    }

    int sequence() {
        return old != null ? NONE : window.getInt(header + SEQUENCE);
    }

    int leaderEpoch() {
        return old != null ? NONE : window.getInt(header + LEADER_EPOCH);
    }

    /** The highest timestamp of its records, in milliseconds. */
    long timestamp() {
        return old != null ? old.timestamp() : window.getLong(header + TIME);
    }

    /** Whether the cleaner has rewritten it, to note when its tombstones or its marker may be removed (KIP-534). */
    boolean rewritten() {
        return has(DELETE_HORIZON);
    }

    long crc() {
        return old != null ? old.crc() : Integer.toUnsignedLong(window.getInt(header + CRC));
    }

    boolean transactional() {
        return has(TRANSACTIONAL);
    }

    boolean control() {
        return has(CONTROL);
    }

    private boolean has(int attribute) {
        return old == null && (window.getShort(header + ATTRIBUTES) & attribute) != 0;
    }

    /** Whether the bytes have the CRC of the header, which covers a batch from its attributes to its end. */
    boolean intact() throws IOException {
        if (old != null) {
            return old.intact();
        }
        ByteBuffer bytes = bytes();
        CRC32C found = new CRC32C();
        found.update(bytes.position(bytes.position() + ATTRIBUTES));
        return found.getValue() == crc();
    }

    /** The control record of the present batch; UNREADABLE if its bytes are damaged. */
    Control controlRecord() throws IOException {
        ByteBuffer record = bytes();
        record.position(record.position() + HEADER);
        try {
            return control(record);
        } catch (RuntimeException damaged) {
            return Control.UNREADABLE;
        }
    }

    private static Control control(ByteBuffer record) {
        ByteUtils.readVarint(record); // length
        record.get(); // attributes
        ByteUtils.readVarlong(record); // timestamp
        ByteUtils.readVarint(record); // offset
        ByteBuffer key = Objects.requireNonNull(field(record)), value = field(record);
        Integer epoch = value != null && value.remaining() >= 6 ? value.getInt(value.position() + 2) : null;
        return new Control(key.getShort(key.position() + 2), epoch);
    }

    private static ByteBuffer field(ByteBuffer record) {
        int bytes = ByteUtils.readVarint(record);
        if (bytes < 0) {
            return null;
        }
        ByteBuffer found = record.slice(record.position(), bytes);
        record.position(record.position() + bytes);
        return found;
    }

    /** The present batch. */
    ByteBuffer bytes() throws IOException {
        header = load(following - length, length);
        return window.duplicate().limit(header + length).position(header);
    }

    /** Reads bytes of the file, unless the window has them, and returns their place in the window. */
    private int load(long place, int bytes) throws IOException {
        if (place < windowAt || place + bytes > windowAt + window.limit()) {
            if (bytes > window.capacity()) {
                window = ByteBuffer.allocate(bytes);
            }
            window.clear();
            windowAt = place;
            while (window.position() < bytes) {
                if (file.read(window, place + window.position()) < 0) {
                    throw new IOException("the segment became shorter while it was read");
                }
            }
            window.flip();
        }
        return (int) (place - windowAt);
    }

    @Override
    public void close() throws IOException {
        if (file != null) {
            file.close();
        }
    }

    /** What a control record says: its type, and the coordinator epoch if it has one. */
    record Control(short type, Integer epoch) {
        private static final short ABORT = 0, COMMIT = 1;
        static final Control UNREADABLE = new Control(Short.MIN_VALUE, null);

        boolean commits() {
            return type == COMMIT;
        }

        boolean aborts() {
            return type == ABORT;
        }

        /** Whether it is no marker, and so ends no transaction. Redpanda begins each transaction with such a record. */
        boolean isOfAnotherKind() {
            return this != UNREADABLE && type != ABORT && type != COMMIT;
        }

        String name() {
            return type == ABORT ? "abort" : type == COMMIT ? "commit" : this == UNREADABLE ? "unreadable"
                : "control-" + type;
        }
    }
}
