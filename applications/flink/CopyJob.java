import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;

import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.connector.kafka.source.enumerator.initializer.OffsetsInitializer;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * Copies values from a KafkaSource to a KafkaSink on a MiniCluster, and resumes from the newest retained checkpoint.
 * Each argument is a setting of the sink's producer, as NAME=VALUE.
 */
public final class CopyJob {
    private static final Map<String, String> ENV = System.getenv();
    private static final int PARALLELISM = 2;

    /** Checkpoints are at JOB/chk-NUMBER. Each start is a new job, whose numbers continue those that it restored. */
    private static Optional<Path> newestCheckpoint(Path folder) throws IOException {
        try (var files = Files.find(folder, 3, (file, attributes) -> file.endsWith("_metadata"))) {
            return files.map(Path::getParent).max(Comparator.comparingLong(
                checkpoint -> Long.parseLong(checkpoint.getFileName().toString().substring("chk-".length()))));
        }
    }

    private static Configuration configuration() throws IOException {
        Path checkpoints = Files.createDirectories(Path.of(ENV.get("STATE"), "checkpoints"));
        var configuration = new Configuration();
        configuration.setString("execution.checkpointing.interval", ENV.get("CHECKPOINT_INTERVAL"));
        configuration.setString("execution.checkpointing.dir", checkpoints.toUri().toString());
        configuration.setString("execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION");
        newestCheckpoint(checkpoints).ifPresent(
            checkpoint -> configuration.setString("execution.state-recovery.path", checkpoint.toUri().toString()));
        configuration.setString("rest.address", "127.0.0.1");
        configuration.setString("rest.bind-address", "127.0.0.1");
        configuration.setString("rest.bind-port", "0");
        configuration.setString("jobmanager.bind-host", "127.0.0.1");
        configuration.setString("taskmanager.bind-host", "127.0.0.1");
        return configuration;
    }

    public static void main(String[] arguments) throws Exception {
        var producer = new Properties();
        for (String argument : arguments) {
            String[] setting = argument.split("=", 2);
            producer.setProperty(setting[0], setting[1]);
        }
        KafkaSource<String> source = KafkaSource.<String>builder()
            .setBootstrapServers(ENV.get("BOOTSTRAP"))
            .setTopics(ENV.get("SOURCE"))
            .setGroupId(ENV.get("GROUP"))
            .setStartingOffsets(OffsetsInitializer.earliest())
            .setProperty("isolation.level", "read_committed")
            .setValueOnlyDeserializer(new SimpleStringSchema())
            .build();
        KafkaSink<String> sink = KafkaSink.<String>builder()
            .setBootstrapServers(ENV.get("BOOTSTRAP"))
            .setKafkaProducerConfig(producer)
            .setDeliveryGuarantee(DeliveryGuarantee.valueOf(ENV.get("DELIVERY_GUARANTEE")))
            .setTransactionalIdPrefix(ENV.get("TRANSACTIONAL_ID_PREFIX"))
            .setRecordSerializer(KafkaRecordSerializationSchema.<String>builder()
                .setTopic(ENV.get("TARGET"))
                .setValueSerializationSchema(new SimpleStringSchema())
                .build())
            .build();

        var environment = StreamExecutionEnvironment.createLocalEnvironment(PARALLELISM, configuration());
        environment.fromSource(source, WatermarkStrategy.noWatermarks(), "source").uid("source")
            .sinkTo(sink).uid("sink");
        environment.execute("copy");
    }
}
