import java.util.concurrent.CountDownLatch;

import org.apache.kafka.streams.StreamsBuilder;

/** Copies records, and starts a second stream thread after 500 of them. The first thread then gives up a task. */
public final class AddThread {
    public static void main(String[] arguments) throws Exception {
        var copied = new CountDownLatch(500);
        var builder = new StreamsBuilder();
        builder.stream(System.getenv("SOURCE")).peek((key, value) -> copied.countDown()).to(System.getenv("TARGET"));
        var streams = Launcher.start(builder, arguments);
        copied.await();
        streams.addStreamThread();
    }
}
