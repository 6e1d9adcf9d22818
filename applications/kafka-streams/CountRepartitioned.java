import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Produced;

/** Counts the inputs of each key, after they have passed a repartition topic. */
public final class CountRepartitioned {
    public static void main(String[] arguments) throws Exception {
        var builder = new StreamsBuilder();
        builder.<String, String>stream(System.getenv("SOURCE"))
            .repartition()
            .groupByKey()
            .count()
            .toStream()
            .to(System.getenv("TARGET"), Produced.with(Serdes.String(), Serdes.Long()));
        Launcher.start(builder, arguments);
    }
}
