package onceproof;

import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;

import org.apache.kafka.common.header.Header;

/** The records of a range of a partition, one at a time. The fields hold until the next call of `next`. */
abstract class Cursor implements Closeable {
    final Slice key = new Slice(), value = new Slice();
    long offset, timestamp;

    /** Moves to the next record; false at the end. */
    abstract boolean next() throws IOException;

    /** Returns the number of the record's headers with this name, and puts the value of the last one into `last`. */
    abstract int headers(Name name, Slice last);

    /** Does as `headers` for headers that Kafka's classes have decoded. */
    static int among(Iterable<Header> headers, Name name, Slice last) {
        int found = 0;
        last.bytes = null;
        for (Header each : headers) {
            if (each.key().equals(name.text())) {
                byte[] bytes = each.value();
                last.set(bytes, 0, bytes == null ? 0 : bytes.length);
                found++;
            }
        }
        return found;
    }

    /** Bytes where they lie; `bytes` is null for a null value. */
    static final class Slice {
        byte[] bytes;
        int at, length;

        void set(byte[] array, int from, int count) {
            bytes = array;
            at = from;
            length = count;
        }

        void set(ByteBuffer buffer) {
            if (buffer == null) {
                bytes = null;
            } else {
                set(buffer.array(), buffer.arrayOffset() + buffer.position(), buffer.remaining());
            }
        }
    }

    /** The name of a header, and its UTF-8. */
    record Name(String text, byte[] bytes) { }
}
