import java.time.Duration;
import java.util.List;
import java.util.Map;

import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Copies a topic in transactions with Apache's Java client. It aborts its fourth transaction, as an application does whose
 * processing fails. With BROKEN=no-seek-back it does not read the inputs of that transaction again.
 */
public final class Copier {
    private static final int ABORTED = 4;

    public static void main(String[] arguments) {
        Map<String, String> env = System.getenv();
        Map<String, Object> reading = Map.of("bootstrap.servers", env.get("BOOTSTRAP"), "group.id", env.get("GROUP"),
            "isolation.level", "read_committed", "enable.auto.commit", false, "auto.offset.reset", "earliest",
            "session.timeout.ms", 6000, "heartbeat.interval.ms", 1000);
        Map<String, Object> writing =
            Map.of("bootstrap.servers", env.get("BOOTSTRAP"), "transactional.id", env.get("TRANSACTIONAL_ID"));
        try (var consumer = new KafkaConsumer<>(reading, new ByteArrayDeserializer(), new ByteArrayDeserializer());
             var producer = new KafkaProducer<>(writing, new ByteArraySerializer(), new ByteArraySerializer())) {
            producer.initTransactions();
            consumer.subscribe(List.of(env.get("SOURCE")));
            int transactions = 0;
            while (true) {
                ConsumerRecords<byte[], byte[]> records = consumer.poll(Duration.ofMillis(200));
                if (records.isEmpty()) {
                    continue;
                }
                producer.beginTransaction();
                for (ConsumerRecord<byte[], byte[]> input : records) {
                    producer.send(new ProducerRecord<>(env.get("TARGET"), input.partition(), input.key(), input.value()));
                }
                try {
                    producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
                    if (++transactions != ABORTED) {
                        producer.commitTransaction();
                        continue;
                    }
                } catch (CommitFailedException rebalanced) {
                    // The transaction is aborted below. Any other error ends the process, which is started again.
                }
                producer.abortTransaction();
                if (!"no-seek-back".equals(env.get("BROKEN"))) {
                    for (TopicPartition partition : records.partitions()) {
                        consumer.seek(partition, records.records(partition).get(0).offset());
                    }
                }
            }
        }
    }
}
