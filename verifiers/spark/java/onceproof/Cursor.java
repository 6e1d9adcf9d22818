package onceproof;

import java.io.Closeable;
import java.io.IOException;

/** The records of a range of a partition, one at a time. The fields hold until the next call of `next`. */
abstract class Cursor implements Closeable {
    final Slice key = new Slice(), value = new Slice();
    long offset, timestamp;

    /** Moves to the next record; false at the end. */
    abstract boolean next() throws IOException;

    /** Returns the number of the record's headers with this name, and puts the value of the last one into `last`. */
    abstract int headers(Name name, Slice last);

    /** Bytes where they lie; `bytes` is null for a null value. */
    static final class Slice {
        byte[] bytes;
        int at, length;

        void set(byte[] array, int from, int count) {
            bytes = array;
            at = from;
            length = count;
        }
    }

    /** The name of a header, and its UTF-8. */
    record Name(String text, byte[] bytes) { }
}
