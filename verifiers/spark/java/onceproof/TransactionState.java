package onceproof;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

import org.apache.kafka.common.record.internal.Record;
import org.apache.kafka.common.utils.ByteUtils;
import org.apache.spark.sql.catalyst.util.GenericArrayData;
import org.apache.spark.unsafe.types.UTF8String;

/**
 * Decodes a record of __transaction_state, by Kafka's TransactionLogKey.json and TransactionLogValue.json.
 *
 * Kafka's own classes for them are in the jars of the broker, which Spark's executors do not have. Version 1 of the value
 * is flexible, so later releases add tagged fields, which are skipped (KIP-915).
 */
final class TransactionState {
    static final String TOPIC = "__transaction_state";
    private static final int CLIENT_VERSION_TAG = 2;
    private static final UTF8String TOMBSTONE = UTF8String.fromString("Tombstone");
    private static final List<UTF8String> NAMES = Stream.of("Empty", "Ongoing", "PrepareCommit", "PrepareAbort",
        "CompleteCommit", "CompleteAbort", "Dead", "PrepareEpochFence").map(UTF8String::fromString).toList();

    private TransactionState() { }

    /** The columns `offset` to `timeout_ms` of LogSource. Throws a RuntimeException for a record of an unknown layout. */
    static Object[] fields(Record record) {
        ByteBuffer key = record.key(), value = record.value();
        within("the type of its key", key.getShort(), 0);
        UTF8String id = string(key, false);
        if (value == null) {
            return new Object[] {record.offset(), id, TOMBSTONE};
        }
        boolean flexible = within("the version of its value", value.getShort(), 1) == 1;
        long producer = value.getLong();
        short epoch = value.getShort();
        int timeoutMs = value.getInt();
        UTF8String state = NAMES.get(within("its state", value.get(), NAMES.size() - 1));
        List<Object> partitions = new ArrayList<>();
        for (int topics = count(value, flexible); topics > 0; topics--) {
            UTF8String topic = string(value, flexible);
            for (int numbers = count(value, flexible); numbers > 0; numbers--) {
                partitions.add(UTF8String.concat(topic, UTF8String.fromString("/" + value.getInt())));
            }
            clientVersion(value, flexible);
        }
        value.position(value.position() + 2 * Long.BYTES); // when the state was made, and when the transaction began
        return new Object[] {record.offset(), id, state, producer, epoch, new GenericArrayData(partitions.toArray()),
            clientVersion(value, flexible), timeoutMs};
    }

    /** Reads tagged fields, and returns the transaction version of the client if it is among them, otherwise 0. */
    private static short clientVersion(ByteBuffer bytes, boolean flexible) {
        short version = 0;
        for (int fields = flexible ? ByteUtils.readUnsignedVarint(bytes) : 0; fields > 0; fields--) {
            int tag = ByteUtils.readUnsignedVarint(bytes), size = ByteUtils.readUnsignedVarint(bytes);
            version = tag == CLIENT_VERSION_TAG ? bytes.getShort(bytes.position()) : version;
            bytes.position(bytes.position() + size);
        }
        return version;
    }

    private static int count(ByteBuffer bytes, boolean flexible) {
        return flexible ? ByteUtils.readUnsignedVarint(bytes) - 1 : bytes.getInt();
    }

    private static UTF8String string(ByteBuffer bytes, boolean flexible) {
        byte[] text = new byte[flexible ? ByteUtils.readUnsignedVarint(bytes) - 1 : bytes.getShort()];
        bytes.get(text);
        return UTF8String.fromBytes(text);
    }

    private static int within(String what, int value, int most) {
        if (value < 0 || value > most) {
            throw new IllegalArgumentException(what + " is " + value + "; known: up to " + most);
        }
        return value;
    }
}
