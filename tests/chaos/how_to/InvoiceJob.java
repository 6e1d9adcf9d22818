import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.util.ParameterTool;

/** The job of docs/how-to/flink.md. Like a job for a cluster, it leaves checkpoints and recovery to `flink run`. */
public final class InvoiceJob {
    public static void main(String[] arguments) throws Exception {
        String bootstrap = ParameterTool.fromArgs(arguments).getRequired("bootstrap");
        KafkaSource<String> orders = KafkaSource.<String>builder()
            .setBootstrapServers(bootstrap)
            .setTopics("orders")
            .setGroupId("invoices")
            .setProperty("isolation.level", "read_committed")
            .setValueOnlyDeserializer(new SimpleStringSchema())
            .build();
        KafkaSink<String> invoices = KafkaSink.<String>builder()
            .setBootstrapServers(bootstrap)
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
            .setTransactionalIdPrefix("invoices")
            .setProperty("transaction.timeout.ms", "900000")
            .setRecordSerializer(KafkaRecordSerializationSchema.<String>builder()
                .setTopic("invoices")
                .setValueSerializationSchema(new SimpleStringSchema())
                .build())
            .build();

        var environment = StreamExecutionEnvironment.getExecutionEnvironment();
        environment.fromSource(orders, WatermarkStrategy.noWatermarks(), "orders").uid("orders")
            .map(order -> order.replace("\"id\"", "\"order_id\"")).returns(String.class)
            .sinkTo(invoices).uid("invoices");
        environment.execute("invoices");
    }
}
