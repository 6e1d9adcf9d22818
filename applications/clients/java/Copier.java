import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

import org.apache.kafka.clients.consumer.CloseOptions;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.ApplicationRecoverableException;
import org.apache.kafka.common.errors.AuthorizationException;
import org.apache.kafka.common.errors.OutOfOrderSequenceException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.errors.UnsupportedVersionException;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Copies a topic in transactions with Apache's Java client.
 *
 * <p>It relies on the Javadoc of KafkaProducer and on Kafka's example ExactlyOnceMessageProcessor:
 * <ul>
 * <li>commitTransaction flushes, and throws if a send has failed. So no send is checked.
 * <li>After a TimeoutException, initTransactions, commitTransaction and abortTransaction may be called again. No other
 *     operation may take their place.
 * <li>Fencing, a wrong sequence number, a missing authorization and an unsupported version are fatal. After any other
 *     KafkaException the transaction is aborted, and the consumer goes back to the committed offsets.
 * <li>The group metadata fences a member that has lost its partitions. No transaction spans a poll, so a rebalance
 *     listener has nothing to do.
 * </ul>
 */
public final class Copier {
    private static final Map<String, String> ENV = System.getenv();
    private static final Duration INTERVAL = Duration.ofMillis(100);
    private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(1);
    private static final int ATTEMPTS = 6;
    private static volatile boolean stopping;

    private final KafkaProducer<byte[], byte[]> producer = new KafkaProducer<>(
        config(Map.of("transactional.id", ENV.get("TRANSACTIONAL_ID"), "transaction.timeout.ms", 5000,
            "delivery.timeout.ms", 5000, "max.block.ms", 5000)),
        new ByteArraySerializer(), new ByteArraySerializer());
    private final KafkaConsumer<byte[], byte[]> consumer = new KafkaConsumer<>(
        config(Map.of("group.id", ENV.get("GROUP"), "isolation.level", "read_committed", "enable.auto.commit", false,
            "auto.offset.reset", "earliest", "session.timeout.ms", 6000, "heartbeat.interval.ms", 300,
            "fetch.max.wait.ms", 100, "max.poll.records", 200, "default.api.timeout.ms", 5000)),
        new ByteArrayDeserializer(), new ByteArrayDeserializer());

    public static void main(String[] arguments) {
        // On SIGTERM the hook keeps the JVM alive until this thread halts it.
        Thread main = Thread.currentThread();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            stopping = true;
            try {
                main.join();
            } catch (InterruptedException interrupted) {
                Thread.currentThread().interrupt();
            }
        }));
        try {
            new Copier().run();
        } catch (Throwable fatal) {
            fatal.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
        Runtime.getRuntime().halt(0);
    }

    private static Map<String, Object> config(Map<String, Object> own) {
        Map<String, Object> all = new HashMap<>(own);
        all.putAll(Map.of("bootstrap.servers", ENV.get("BOOTSTRAP"), "request.timeout.ms", 4000,
            "retry.backoff.max.ms", 300, "reconnect.backoff.max.ms", 300));
        return all;
    }

    private void run() throws InterruptedException {
        try {
            retry(producer::initTransactions);
            consumer.subscribe(List.of(ENV.get("SOURCE")));
            while (!stopping) {
                long started = System.nanoTime();
                ConsumerRecords<byte[], byte[]> records = consumer.poll(INTERVAL);
                if (!records.isEmpty()) {
                    copy(records);
                    Thread.sleep(Math.max(0, INTERVAL.minusNanos(System.nanoTime() - started).toMillis()));
                }
            }
        } finally {
            producer.close(CLOSE_TIMEOUT);
            consumer.close(CloseOptions.timeout(CLOSE_TIMEOUT));
        }
    }

    private void copy(ConsumerRecords<byte[], byte[]> records) {
        producer.beginTransaction();
        try {
            for (ConsumerRecord<byte[], byte[]> input : records) {
                producer.send(new ProducerRecord<>(ENV.get("TARGET"), input.partition(), input.key(), input.value()));
            }
            producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
            retry(producer::commitTransaction);
        } catch (ApplicationRecoverableException | OutOfOrderSequenceException | AuthorizationException
                 | UnsupportedVersionException fatal) {
            throw fatal;
        } catch (KafkaException abortable) {
            System.err.println("aborting: " + abortable);
            retry(producer::abortTransaction);
            rewind();
        }
    }

    private void rewind() {
        var committed = consumer.committed(consumer.assignment());
        for (var partition : consumer.assignment()) {
            if (committed.get(partition) == null) {
                consumer.seekToBeginning(List.of(partition));
            } else {
                consumer.seek(partition, committed.get(partition));
            }
        }
    }

    /** Repeats a call that times out. Giving up is no KafkaException, so that no abort follows a commit in doubt. */
    private static void retry(Runnable call) {
        for (int attempt = 1; ; attempt++) {
            try {
                call.run();
                return;
            } catch (TimeoutException timeout) {
                if (attempt == ATTEMPTS) {
                    throw new IllegalStateException("timed out " + ATTEMPTS + " times", timeout);
                }
                System.err.println("retrying: " + timeout);
            }
        }
    }
}
