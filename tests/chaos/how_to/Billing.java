package shop;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.Map;

import com.fasterxml.jackson.databind.ObjectMapper;
import org.apache.avro.Schema;
import org.apache.avro.generic.GenericDatumReader;
import org.apache.avro.generic.GenericRecord;
import org.apache.avro.io.DecoderFactory;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.serialization.Deserializer;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.kafka.annotation.KafkaListener;

/** The service of docs/how-to/spring.md. Its mistake is that it keeps Spring Kafka's default error handler. */
@SpringBootApplication
public class Billing {
    private final JdbcTemplate database;

    public Billing(JdbcTemplate database) {
        this.database = database;
        // The lock keeps two instances from creating the table at once.
        database.execute("DO $$ BEGIN PERFORM pg_advisory_xact_lock(1); CREATE TABLE IF NOT EXISTS invoices"
            + " (order_id text PRIMARY KEY, customer text, total bigint); END $$");
    }

    @KafkaListener(topics = "orders")
    public void bill(ConsumerRecord<String, GenericRecord> record) {
        GenericRecord order = record.value();
        long total = (Integer) order.get("quantity") * (Long) order.get("price");
        database.update("INSERT INTO invoices VALUES (?, ?, ?) ON CONFLICT DO NOTHING",
            order.get("id").toString(), order.get("customer").toString(), total);
    }

    /** Reads the Schema Registry's wire format. Confluent's KafkaAvroDeserializer is not in Maven Central. */
    public static class AvroDeserializer implements Deserializer<GenericRecord> {
        private static final int HEADER_BYTES = 5;
        private final Map<Integer, Schema> schemas = new HashMap<>();
        private String registry;

        @Override
        public void configure(Map<String, ?> settings, boolean isKey) {
            registry = (String) settings.get("schema.registry.url");
        }

        @Override
        public GenericRecord deserialize(String topic, byte[] data) {
            int id = ByteBuffer.wrap(data).getInt(1);
            try {
                if (!schemas.containsKey(id)) {
                    var answer = new ObjectMapper().readTree(URI.create(registry + "/schemas/ids/" + id).toURL());
                    schemas.put(id, new Schema.Parser().parse(answer.get("schema").asText()));
                }
                var decoder = DecoderFactory.get().binaryDecoder(data, HEADER_BYTES, data.length - HEADER_BYTES, null);
                return new GenericDatumReader<GenericRecord>(schemas.get(id)).read(null, decoder);
            } catch (IOException error) {
                throw new UncheckedIOException(error);
            }
        }
    }

    public static void main(String[] arguments) {
        var application = new SpringApplication(Billing.class);
        application.setDefaultProperties(Map.of(
            "spring.datasource.username", "billing",
            "spring.kafka.consumer.group-id", "billing",
            "spring.kafka.consumer.auto-offset-reset", "earliest",
            "spring.kafka.consumer.isolation-level", "read_committed",
            "spring.kafka.consumer.value-deserializer", AvroDeserializer.class.getName()));
        application.run(arguments);
    }
}
