import java.util.List;
import java.util.Map;
import java.util.Properties;

import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Produced;

/** Counts the inputs of each key in a store: CountByKey threads.properties [NAME=VALUE ...] */
public final class CountByKey {
    /** With the streams protocol (KIP-1071) the brokers assign standbys, and ignore the client's number of them. */
    private static void setStandbysOfGroup(Properties settings) throws Exception {
        var group = new ConfigResource(ConfigResource.Type.GROUP, settings.getProperty("application.id"));
        var standbys = new ConfigEntry("streams.num.standby.replicas", settings.getProperty("num.standby.replicas"));
        try (var admin = Admin.create(Map.<String, Object>of("bootstrap.servers", settings.get("bootstrap.servers")))) {
            admin.incrementalAlterConfigs(Map.of(group, List.of(new AlterConfigOp(standbys, AlterConfigOp.OpType.SET))))
                .all().get();
        }
    }

    public static void main(String[] arguments) throws Exception {
        var settings = Launcher.settings(arguments);
        if ("streams".equals(settings.getProperty("group.protocol"))) {
            setStandbysOfGroup(settings);
        }
        var builder = new StreamsBuilder();
        builder.<String, String>stream(System.getenv("SOURCE"))
            .groupByKey()
            .count()
            .toStream()
            .to(System.getenv("TARGET"), Produced.with(Serdes.String(), Serdes.Long()));
        Launcher.start(builder, arguments);
    }
}
