package onceproof;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;

import org.apache.spark.sql.catalyst.InternalRow;
import org.apache.spark.sql.connector.read.InputPartition;
import org.apache.spark.sql.connector.read.PartitionReader;
import org.apache.spark.sql.connector.read.PartitionReaderFactory;

/**
 * Reads logs in one pass: the header of each batch, and the records of __transaction_state.
 *
 * <pre>
 *     replicas, task_bytes   segment files, as for SegmentSource; or
 *     ranges                 a line for each range of a partition that is fetched (Fetcher.Range), with Fetcher's options
 *     tasks                  the number of tasks that share the ranges
 *     contents               true: a batch has `contents`, and none has states
 * </pre>
 *
 * There are four kinds of rows, which all have topic, partition and broker:
 *
 * <pre>
 *     a batch    `first` to `rewritten`; of __transaction_state also the state of its first record
 *     a state    a further record of such a batch: `offset` to `timeout_ms`
 *     damage     `damage` says what is wrong with `segment`: it ends in `rest` bytes that are no complete batch, or it has
 *                a record that cannot be decoded. `rest` is -1 if a broker that a range names has stopped answering
 *     a start    `log_start` is the highest log start offset that a broker has told while a range was fetched
 * </pre>
 *
 * `contents` has the offset and the key of each record, and a hash of its value, which is null for a tombstone.
 */
public final class LogSource extends Source {
    static final String COLUMNS = "topic STRING, partition INT, broker STRING, first BIGINT, last BIGINT, records INT, "
        + "producer_id BIGINT, producer_epoch SMALLINT, sequence INT, transactional BOOLEAN, control STRING, crc BIGINT, "
        + "coordinator_epoch INT, intact BOOLEAN, timestamp_ms BIGINT, leader_epoch INT, rewritten BOOLEAN, "
        + "offset BIGINT, transactional_id STRING, state STRING, state_producer_id BIGINT, state_epoch SMALLINT, "
        + "partitions ARRAY<STRING>, version SMALLINT, timeout_ms INT, segment STRING, rest BIGINT, damage STRING, "
        + "log_start BIGINT, contents ARRAY<STRUCT<offset: BIGINT, key: BINARY, digest: BIGINT>>";

    public LogSource() {
        super(COLUMNS);
    }

    @Override
    InputPartition[] parts(Map<String, String> options) {
        if (!options.containsKey("ranges")) {
            return SegmentSource.tasks(options);
        }
        List<Fetcher.Range> ranges = options.get("ranges").lines().map(Fetcher.Range::of).toList();
        Ranges[] parts = new Ranges[Math.min(ranges.size(), Integer.parseInt(options.get("tasks")))];
        for (int index = 0; index < ranges.size(); index++) {
            if (index < parts.length) {
                parts[index] = new Ranges(new ArrayList<>());
            }
            parts[index % parts.length].ranges().add(ranges.get(index));
        }
        return parts;
    }

    @Override
    PartitionReaderFactory readers(HashMap<String, String> options, String[] columns) {
        return new Readers(options, columns);
    }

    /** Batches of one replica, and where they are from. The last chunk of a range has `logStart` or `failure`. */
    record Chunk(String topic, int partition, String broker, String name, Segment batches, Long logStart, String failure) { }

    /** What a task reads. */
    interface Chunks {
        /** The next chunk; null if there is none. */
        Chunk next() throws IOException;

        default void close() { }
    }

    private record Ranges(ArrayList<Fetcher.Range> ranges) implements InputPartition { }

    private record Readers(HashMap<String, String> options, String[] columns) implements PartitionReaderFactory {
        @Override
        public PartitionReader<InternalRow> createReader(InputPartition part) {
            return new LogReader(part instanceof Ranges ranges ? new Fetched(options, ranges) : files(part), columns,
                "true".equals(options.get("contents")));
        }
    }

    private static Chunks files(InputPartition part) {
        Iterator<SegmentSource.Piece> pieces = ((SegmentSource.Part) part).pieces().iterator();
        return () -> {
            if (!pieces.hasNext()) {
                return null;
            }
            SegmentSource.Piece piece = pieces.next();
            SegmentSource.Replica replica = piece.replica();
            return new Chunk(replica.topic(), replica.partition(), replica.broker(), piece.path().toString(),
                new Segment(piece.path(), true), null, null);
        };
    }

    private static final class Fetched implements Chunks {
        private final Fetcher fetcher;
        private final Iterator<Fetcher.Range> ranges;
        private final Map<Integer, String> failures = new HashMap<>(); // by broker, which is not asked again
        private Fetcher.Range range;

        Fetched(Map<String, String> options, Ranges part) {
            fetcher = new Fetcher(options);
            ranges = part.ranges().iterator();
        }

        @Override
        public Chunk next() throws IOException {
            if (range == null) {
                if (!ranges.hasNext()) {
                    return null;
                }
                range = ranges.next();
                fetcher.begin(range);
            }
            Fetcher.Range of = range;
            ByteBuffer batches = fetch();
            String broker = of.replica() < 0 ? "the leader" : "broker " + of.replica();
            if (batches != null) {
                return new Chunk(of.topic(), of.partition(), broker, of.place().toString(), new Segment(batches), null, null);
            }
            range = null;
            return new Chunk(of.topic(), of.partition(), broker, of.place().toString(), new Segment(ByteBuffer.allocate(0)),
                fetcher.logStart, failures.get(of.replica()));
        }

        /** Another replica can stand in for that of a broker; nothing can for the leader. */
        private ByteBuffer fetch() throws IOException {
            try {
                return failures.containsKey(range.replica()) ? null : fetcher.next();
            } catch (IOException error) {
                if (range.replica() < 0) {
                    throw error;
                }
                failures.put(range.replica(), error.getMessage());
                return null;
            }
        }

        @Override
        public void close() {
            fetcher.close();
        }
    }
}
