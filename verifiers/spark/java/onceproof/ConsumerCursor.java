package onceproof;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Base64;
import java.util.Collections;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;
import java.util.concurrent.TimeUnit;

import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.serialization.ByteBufferDeserializer;

/**
 * The records that Kafka's own consumer returns.
 *
 * It ends when the consumer's position reaches the end of the range. It fails if the log no longer holds the start of
 * the range, unless it is `expiring`, or if the position does not advance until the deadline, as it does not behind an
 * open transaction.
 */
final class ConsumerCursor extends Cursor {
    private static final Duration POLL = Duration.ofSeconds(1);

    private final KafkaConsumer<ByteBuffer, ByteBuffer> consumer;
    private final TopicPartition place;
    private final long end, deadlineSeconds;
    private Iterator<ConsumerRecord<ByteBuffer, ByteBuffer>> polled = Collections.emptyIterator();
    private ConsumerRecord<ByteBuffer, ByteBuffer> record;

    ConsumerCursor(Map<String, String> options, TopicPartition place, long start, long end) {
        this.place = place;
        this.end = end;
        deadlineSeconds = Long.parseLong(options.get("deadline_s"));
        // Keys and values are read as buffers, so that their bytes are copied only once, into the row.
        consumer = new KafkaConsumer<>(settings(options), new ByteBufferDeserializer(), new ByteBufferDeserializer());
        try {
            consumer.assign(List.of(place));
            consumer.seek(place, start);
        } catch (RuntimeException error) { // Spark closes only a reader that was constructed
            consumer.close();
            throw error;
        }
    }

    private static Map<String, Object> settings(Map<String, String> options) {
        Map<String, Object> settings = Fetcher.settings(options);
        settings.put(ConsumerConfig.ENABLE_AUTO_COMMIT_CONFIG, "false");
        settings.put(ConsumerConfig.AUTO_OFFSET_RESET_CONFIG, "true".equals(options.get("expiring")) ? "earliest" : "none");
        return settings;
    }

    @Override
    boolean next() throws IOException {
        if (!polled.hasNext() && !poll()) {
            return false;
        }
        record = polled.next();
        offset = record.offset();
        timestamp = record.timestamp();
        key.set(record.key());
        value.set(record.value());
        return offset < end;
    }

    /** Polls the next records; false if there are none before the end of the range. */
    private boolean poll() throws IOException {
        long position = consumer.position(place);
        long moved = System.nanoTime();
        while (position < end) {
            polled = consumer.poll(POLL).iterator();
            if (polled.hasNext()) {
                return true;
            }
            long before = position;
            position = consumer.position(place);
            if (position > before) {
                moved = System.nanoTime();
            } else if (System.nanoTime() - moved > TimeUnit.SECONDS.toNanos(deadlineSeconds)) {
                throw new IOException(place + ": nothing came in " + deadlineSeconds + " s from offset " + position
                    + " on, and the range ends at " + end);
            }
        }
        return false;
    }

    @Override
    int headers(Name name, Slice last) {
        return among(record.headers(), name, last);
    }

    /** All headers of the record as JSON, with names and values in Base64: [{"key":"YQ==","value":null}]. */
    byte[] allHeaders() {
        Base64.Encoder base64 = Base64.getEncoder();
        StringJoiner all = new StringJoiner(",", "[", "]");
        for (Header each : record.headers()) {
            String name = base64.encodeToString(each.key().getBytes(StandardCharsets.UTF_8));
            String bytes = each.value() == null ? "null" : '"' + base64.encodeToString(each.value()) + '"';
            all.add("{\"key\":\"" + name + "\",\"value\":" + bytes + "}");
        }
        return all.toString().getBytes(StandardCharsets.UTF_8);
    }

    @Override
    public void close() {
        consumer.close();
    }
}
