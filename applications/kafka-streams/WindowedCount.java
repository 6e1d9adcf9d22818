import java.io.IOException;
import java.time.Duration;

import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.TimeWindows;

/**
 * Counts the clicks on each page in windows of one minute of event time. The key of a count is PAGE@START, with the
 * start of the window in milliseconds. A click that comes more than GRACE_S after the end of its window is dropped.
 */
public final class WindowedCount {
    public static void main(String[] arguments) throws IOException {
        var grace = Duration.ofSeconds(Long.parseLong(System.getenv("GRACE_S")));
        var builder = new StreamsBuilder();
        builder.<String, String>stream(System.getenv("SOURCE"))
            .groupByKey()
            .windowedBy(TimeWindows.ofSizeAndGrace(Duration.ofMinutes(1), grace))
            .count()
            .toStream((page, count) -> page.key() + "@" + page.window().start())
            .to(System.getenv("TARGET"), Produced.with(Serdes.String(), Serdes.Long()));
        Launcher.start(builder, arguments[0]);
    }
}
