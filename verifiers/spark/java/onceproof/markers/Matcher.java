package onceproof.markers;

import java.io.IOException;
import java.util.Collections;
import java.util.Iterator;

import com.fasterxml.jackson.databind.ObjectMapper;

import org.apache.spark.api.java.function.MapPartitionsFunction;
import org.apache.spark.sql.Dataset;
import org.apache.spark.sql.Encoders;
import org.apache.spark.sql.Row;
import org.apache.spark.sql.types.StructType;

/**
 * Matches markers with decisions in Spark's tasks (verifiers/markers/matching.py). A task has in memory the decisions of one
 * producer id, and its spans in one partition.
 */
public final class Matcher implements Iterator<Row> {
    private static final int PRODUCER = 0, SHARE = 1, TOPIC = 2, PARTITION = 3, OFFSET = 4, EPOCH = 5, AT = 6, STATE = 7, MARKER = 8;
    private static final int SEQUENCE = 9;

    private final Iterator<Row> rows;
    private final Extent extent;
    private Row ahead;
    private Producer producer;
    private int share;
    private Iterator<Row> judged = Collections.emptyIterator();

    private Matcher(Iterator<Row> rows, Extent extent) {
        this.rows = rows;
        this.extent = extent;
        advance();
    }

    /**
     * The rows that `Rules` makes. `sorted` has the states and then the batches of each producer id and share together, with
     * the columns above. A state has no topic, and a batch no state. `extent` is JSON.
     */
    public static Dataset<Row> match(Dataset<Row> sorted, String extent) {
        return sorted.mapPartitions(new Task(extent), Encoders.row(StructType.fromDDL(Rules.COLUMNS)));
    }

    private record Task(String extent) implements MapPartitionsFunction<Row, Row> {
        @Override
        public Iterator<Row> call(Iterator<Row> rows) throws IOException {
            return new Matcher(rows, new ObjectMapper().readValue(extent, Extent.class));
        }
    }

    @Override
    public boolean hasNext() {
        while (!judged.hasNext() && (ahead != null || producer != null)) {
            if (producer == null) {
                readStates();
            } else if (ofProducer()) {
                judge(readBatches());
            } else if (producer.decisions.isEmpty()) {
                producer = null;
            } else { // decisions name a partition in which it has no batch
                judge(logOf(producer.decisions.keySet().iterator().next()));
            }
        }
        return judged.hasNext();
    }

    @Override
    public Row next() {
        hasNext();
        return judged.next();
    }

    private void readStates() {
        producer = new Producer(ahead.getLong(PRODUCER), extent);
        share = ahead.getInt(SHARE);
        for (; ofProducer() && ahead.isNullAt(TOPIC); advance()) {
            producer.add(ahead.getInt(PARTITION), ahead.getLong(OFFSET), ahead.getShort(EPOCH), ahead.getLong(AT), ahead.getStruct(STATE));
        }
        producer.decisions.keySet().removeIf(
            place -> !extent.partitions().containsKey(place) || extent.partitions().get(place).number() % extent.shares() != share);
        judged = share == 0 ? Collections.singleton(Rules.ofProducer(producer)).iterator() : judged;
    }

    private ProducerLog readBatches() {
        String topic = ahead.getString(TOPIC);
        int partition = ahead.getInt(PARTITION);
        ProducerLog log = logOf(topic + "/" + partition);
        for (; ofProducer() && ahead.getInt(PARTITION) == partition && ahead.getString(TOPIC).equals(topic); advance()) {
            Row marker = ahead.getStruct(MARKER);
            if (marker == null) {
                log.addBatch(ahead.getLong(OFFSET), ahead.getShort(EPOCH), ahead.getLong(AT), ahead.getInt(SEQUENCE));
            } else {
                log.addMarker(ahead.getLong(OFFSET), ahead.getShort(EPOCH), ahead.getLong(AT), marker.getBoolean(0), marker.getInt(1),
                    marker.getInt(2));
            }
        }
        return log;
    }

    private ProducerLog logOf(String place) {
        return new ProducerLog(extent, extent.partitions().get(place), producer, producer.decisions.remove(place),
            producer.ongoing.contains(place));
    }

    /** The groups of a run share their partitions of __consumer_offsets with others, whose states were not read. */
    private void judge(ProducerLog log) {
        boolean others = producer.log < 0 && log.partition.topic().startsWith("__") && !extent.committers().contains(producer.id);
        judged = extent.ofRun() && others ? judged : Rules.apply(log).iterator();
    }

    private boolean ofProducer() {
        return ahead != null && ahead.getLong(PRODUCER) == producer.id && ahead.getInt(SHARE) == share;
    }

    private void advance() {
        ahead = rows.hasNext() ? rows.next() : null;
    }
}
