import java.util.List;
import java.util.Map;

import org.apache.kafka.connect.connector.Task;
import org.apache.kafka.connect.file.FileStreamSourceConnector;
import org.apache.kafka.connect.file.FileStreamSourceTask;
import org.apache.kafka.connect.source.SourceRecord;

/** The file connector, with one batch whose source offset Connect cannot serialise: a list is not a primitive value. */
public final class BadOffsetConnector extends FileStreamSourceConnector {
    private static final int BAD_BATCH = 4;

    @Override
    public Class<? extends Task> taskClass() {
        return BadOffsetTask.class;
    }

    public static final class BadOffsetTask extends FileStreamSourceTask {
        private static int batches;  // of the process, so that the restarted task does not fail again

        @Override
        public List<SourceRecord> poll() throws InterruptedException {
            List<SourceRecord> records = super.poll();
            if (records != null && !records.isEmpty() && ++batches == BAD_BATCH) {
                SourceRecord last = records.remove(records.size() - 1);
                Map<String, ?> offset = Map.of("position", List.of(last.sourceOffset().get("position")));
                records.add(
                    new SourceRecord(last.sourcePartition(), offset, last.topic(), last.valueSchema(), last.value()));
            }
            return records;
        }
    }
}
