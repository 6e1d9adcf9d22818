package onceproof.audit;

import java.util.Collections;
import java.util.Iterator;

import org.apache.spark.api.java.function.MapPartitionsFunction;
import org.apache.spark.sql.Dataset;
import org.apache.spark.sql.Encoders;
import org.apache.spark.sql.Row;
import org.apache.spark.sql.types.StructType;

/** Judges lanes in Spark's tasks, of which each has one lane in memory at a time (verifiers/audit/lanes.py). */
public final class Lanes implements Iterator<Row> {
    private static final int KIND = 3, OFFSET = 4, EPOCH = 5, AT = 6, COMMIT = 7, DETAILS = 8;
    private static final int EVIDENCE = 0, ONGOING = 1, DECISION = 2;

    private final Iterator<Row> rows;
    private Row ahead;
    private Iterator<Row> judged = Collections.emptyIterator();

    private Lanes(Iterator<Row> rows) {
        this.rows = rows;
        ahead = rows.hasNext() ? rows.next() : null;
    }

    /**
     * The rows that `Rules` makes. The rows of a lane are in one task, and begin with its evidence. They have topic,
     * partition, producer_id, kind, offset, epoch, at, commit, and the structs evidence, decision and marker.
     */
    public static Dataset<Row> judge(Dataset<Row> sorted) {
        return sorted.mapPartitions(new Task(), Encoders.row(StructType.fromDDL(Rules.COLUMNS)));
    }

    private static final class Task implements MapPartitionsFunction<Row, Row> {
        private static final long serialVersionUID = 1;

        @Override
        public Iterator<Row> call(Iterator<Row> rows) {
            return new Lanes(rows);
        }
    }

    @Override
    public boolean hasNext() {
        while (!judged.hasNext() && ahead != null) {
            Row key = ahead, of = key.getStruct(DETAILS);
            Lane lane = new Lane(new Lane.Evidence(of.getInt(0), of.getBoolean(1), of.getInt(2), of.getLong(3), of.getInt(4),
                of.getBoolean(5), of.getLong(6), of.getBoolean(7), of.getLong(8), of.getBoolean(9), of.getLong(10)));
            while ((ahead = rows.hasNext() ? rows.next() : null) != null && ahead.getInt(KIND) != EVIDENCE) {
                add(lane, ahead);
            }
            judged = Rules.apply(key, lane).iterator();
        }
        return judged.hasNext();
    }

    private static void add(Lane lane, Row row) {
        if (row.getInt(KIND) == ONGOING) {
            lane.ongoing = true;
            return;
        }
        long offset = row.getLong(OFFSET), at = row.getLong(AT);
        short epoch = row.getShort(EPOCH);
        if (row.getInt(KIND) == DECISION) {
            Row of = row.getStruct(DETAILS + 1);
            lane.decisions.add(
                new Lane.Decision(offset, epoch, row.getBoolean(COMMIT), of.getShort(0), of.getBoolean(1), at, of.getLong(2)));
        } else if (row.isNullAt(COMMIT)) {
            lane.addBatch(offset, epoch, at);
        } else {
            Row of = row.getStruct(DETAILS + 2);
            lane.addMarker(offset, epoch, at, row.getBoolean(COMMIT), of.getInt(0), of.getInt(1));
        }
    }

    @Override
    public Row next() {
        hasNext();
        return judged.next();
    }
}
