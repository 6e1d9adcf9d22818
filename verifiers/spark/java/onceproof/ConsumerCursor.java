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

import org.apache.kafka.clients.consumer.CloseOptions;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetOutOfRangeException;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.serialization.ByteBufferDeserializer;

/**
 * The records that Kafka's own consumer returns.
 *
 * It ends when the consumer's position reaches the end of the range. It fails if the log no longer holds the start of
 * the range, unless it is `expiring`; if the log was truncated; or if the position does not advance until the deadline,
 * as it does not behind an open transaction. After some empty answers it waits for remote storage, as `Fetcher` does.
 */
final class ConsumerCursor extends Cursor {
    private static final Duration POLL = Duration.ofMillis(250), ASKING = Duration.ofSeconds(5);
    private static final int EMPTY_ANSWERS = 3;

    private final Map<String, Object> settings;
    private final TopicPartition place;
    private final long end, deadlineSeconds;
    private final boolean expiring;
    private KafkaConsumer<ByteBuffer, ByteBuffer> consumer;
    private boolean patient;
    private Iterator<ConsumerRecord<ByteBuffer, ByteBuffer>> polled = Collections.emptyIterator();
    private ConsumerRecord<ByteBuffer, ByteBuffer> record;

    ConsumerCursor(Map<String, String> options, TopicPartition place, long start, long end) {
        this.place = place;
        this.end = end;
        deadlineSeconds = Long.parseLong(options.get("deadline_s"));
        expiring = "true".equals(options.get("expiring"));
        settings = Fetcher.settings(options);
        settings.put(ConsumerConfig.ENABLE_AUTO_COMMIT_CONFIG, "false");
        settings.put(ConsumerConfig.AUTO_OFFSET_RESET_CONFIG, "none"); // `earliest` would read a truncated log twice
        open(start);
    }

    private void open(long start) {
        // Keys and values are read as buffers, so that their bytes are copied only once, into the row.
        consumer = new KafkaConsumer<>(settings, new ByteBufferDeserializer(), new ByteBufferDeserializer());
        try {
            consumer.assign(List.of(place));
            consumer.seek(place, start);
        } catch (RuntimeException error) { // Spark closes only a reader that was constructed
            consumer.close();
            throw error;
        }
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
        long position = -1, moved = 0;
        double answers = -1; // the count at the first empty poll since the position has moved
        while (true) {
            try {
                long now = consumer.position(place);
                if (now >= end) {
                    return false;
                }
                if (now > position) {
                    position = now;
                    moved = System.nanoTime();
                    answers = -1;
                } else if (System.nanoTime() - moved > TimeUnit.SECONDS.toNanos(deadlineSeconds)) {
                    throw new IOException(place + ": nothing came in " + deadlineSeconds + " s from offset " + position
                        + " on, and the range ends at " + end + whyStalled(position));
                } else if (answers < 0) {
                    answers = answers();
                } else if (!patient && answers() - answers >= EMPTY_ANSWERS) {
                    close();
                    patient = true;
                    settings.put(ConsumerConfig.FETCH_MAX_WAIT_MS_CONFIG, Fetcher.REMOTE_WAIT_MS);
                    open(position);
                }
                polled = consumer.poll(POLL).iterator();
                if (polled.hasNext()) {
                    return true;
                }
            } catch (OffsetOutOfRangeException error) {
                skipExpired(error);
            }
        }
    }

    /** Goes on at the start of the log if the position is below it, and if that is allowed. */
    private void skipExpired(OffsetOutOfRangeException error) throws IOException {
        long position = error.offsetOutOfRangePartitions().get(place);
        long start = consumer.beginningOffsets(List.of(place)).get(place);
        if (position >= start) {
            throw new IOException(place + ": the log was truncated, or its topic was made again: it no longer has offset "
                + position + ", and the range ends at " + end, error);
        }
        if (!expiring) {
            throw error;
        }
        consumer.seek(place, start);
    }

    private String whyStalled(long position) {
        close(); // a question would wait behind its Fetch
        open(position);
        try {
            if (consumer.endOffsets(List.of(place), ASKING).get(place) > position) {
                return "; " + Fetcher.REMOTE;
            }
        } catch (KafkaException error) {
            return "; its leader does not answer";
        }
        boolean committedOnly = "read_committed".equals(settings.get(ConsumerConfig.ISOLATION_LEVEL_CONFIG));
        return (committedOnly ? "; a transaction is open there, or" : ";") + " the log was truncated";
    }

    /** The number of responses to Fetch so far. */
    private double answers() {
        return consumer.metrics().values().stream().filter(each -> each.metricName().name().equals("fetch-total"))
            .mapToDouble(each -> (Double) each.metricValue()).sum();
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
        if (patient) { // else it would wait for its last Fetch
            consumer.close(CloseOptions.timeout(Duration.ZERO));
        } else {
            consumer.close();
        }
    }
}
