package onceproof;

import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.function.BiPredicate;
import java.util.function.Predicate;

import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;

import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.coordinator.transaction.generated.TransactionLogKey;
import org.apache.kafka.coordinator.transaction.generated.TransactionLogKeyJsonConverter;
import org.apache.kafka.coordinator.transaction.generated.TransactionLogValue;
import org.apache.kafka.coordinator.transaction.generated.TransactionLogValueJsonConverter;

import onceproof.InternalLog.Decoder;

/** Decodes the records of __transaction_state with Kafka's own classes, for `InternalLog.lines`. */
public final class TransactionLog {
    private static final short TRANSACTION = 0;

    private TransactionLog() { }

    /** The states of these transactional ids; those of all if `ids` is null. */
    public static Decoder transactions(String[] ids) {
        return states(InternalLog.among(ids), (id, value) -> true);
    }

    /** Those states of `transactions` in which a transactional id first has a producer id, or a partition of a topic. */
    public static Decoder firsts(String[] ids) {
        Map<String, Set<Object>> seen = new HashMap<>();
        return states(InternalLog.among(ids), (id, value) -> {
            Set<Object> known = seen.computeIfAbsent(id, any -> new HashSet<>());
            int before = known.size();
            known.add(value.producerId());
            if (value.transactionPartitions() != null) {
                value.transactionPartitions().forEach(each -> known.add(each.topic()));
            }
            return known.size() > before;
        });
    }

    private static Decoder states(Predicate<String> ofId, BiPredicate<String, TransactionLogValue> ofState) {
        return (batch, record) -> {
            ByteBuffer keyBytes = record.key(), valueBytes = record.value();
            if (batch.isControlBatch()) {
                return null;
            }
            short type = keyBytes.getShort();
            if (type != TRANSACTION) {
                throw InternalLog.undecodable(record, "its key has the unknown type " + type);
            }
            TransactionLogKey key = new TransactionLogKey(new ByteBufferAccessor(keyBytes), TRANSACTION);
            if (!ofId.test(key.transactionalId())) {
                return null;
            }
            ObjectNode line = JsonNodeFactory.instance.objectNode().putNull("value");
            if (valueBytes != null) {
                InternalLog.checkVersion(record, "TransactionLogValue", new TransactionLogValue());
                short version = valueBytes.getShort();
                TransactionLogValue value = new TransactionLogValue(new ByteBufferAccessor(valueBytes), version);
                if (!ofState.test(key.transactionalId(), value)) {
                    return null;
                }
                line.set("value", TransactionLogValueJsonConverter.write(value, version));
            }
            return line.set("key", TransactionLogKeyJsonConverter.write(key, TRANSACTION));
        };
    }
}
