package onceproof.wire;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;

import org.apache.kafka.clients.ClientUtils;
import org.apache.kafka.clients.admin.AdminClientConfig;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.network.ByteBufferSend;
import org.apache.kafka.common.network.NetworkSend;
import org.apache.kafka.common.network.Selectable;
import org.apache.kafka.common.network.Selector;
import org.apache.kafka.common.utils.Time;

/**
 * Connections to brokers that carry requests as they are. Kafka's own selector makes them, so it does TLS, SASL and
 * re-authentication as for any client. It is used by one thread, to which the others give their work.
 */
final class Brokers {
    private static final long POLL_MS = 1_000;

    private final Selector selector;
    private final Queue<Runnable> work = new ConcurrentLinkedQueue<>();
    private final Map<String, Channel> channels = new HashMap<>();
    private final AtomicInteger made = new AtomicInteger();

    Brokers(Map<String, Object> settings) {
        selector = new Selector(Selector.NO_IDLE_TIMEOUT_MS, new Metrics(), Time.SYSTEM, "gateway",
            ClientUtils.createChannelBuilder(new AdminClientConfig(settings), Time.SYSTEM, logContext()), logContext());
        Thread loop = Control.start("brokers", this::loop);
        loop.setUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            System.exit(1);
        });
    }

    /** A LogContext, whose package Kafka 4.4 has changed. */
    @SuppressWarnings("unchecked")
    private static <T> T logContext() {
        for (String name : new String[] {"internals.LogContext", "LogContext"}) {
            try {
                return (T) Class.forName("org.apache.kafka.common.utils." + name).getConstructor().newInstance();
            } catch (ReflectiveOperationException elsewhere) {
                continue;
            }
        }
        throw new IllegalStateException("Kafka's classes have no LogContext");
    }

    /** Begin to connect. `closed` is called once, when the connection has ended or could not be made. */
    Channel connect(InetSocketAddress broker, Consumer<ByteBuffer> received, Runnable closed) {
        Channel channel = new Channel(String.valueOf(made.incrementAndGet()), received, closed);
        InetSocketAddress address = new InetSocketAddress(broker.getHostString(), broker.getPort());
        later(() -> {
            try {
                selector.connect(channel.id, address, Selectable.USE_DEFAULT_BUFFER_SIZE, Selectable.USE_DEFAULT_BUFFER_SIZE);
                channels.put(channel.id, channel);
            } catch (IOException down) {
                closed.run();
            }
        });
        return channel;
    }

    private void later(Runnable step) {
        work.add(step);
        selector.wakeup();
    }

    private void loop() throws IOException {
        while (true) {
            for (Runnable step = work.poll(); step != null; step = work.poll()) {
                step.run();
            }
            List.copyOf(channels.values()).forEach(Channel::advance);
            selector.poll(POLL_MS);
            selector.completedReceives().forEach(each -> channels.get(each.source()).received.accept(each.payload()));
            selector.disconnected().keySet().forEach(this::ended);
        }
    }

    private void ended(String id) {
        Channel channel = channels.remove(id);
        if (channel != null) {
            channel.closed.run();
        }
    }

    /** One connection. */
    final class Channel {
        private final String id;
        private final Consumer<ByteBuffer> received;
        private final Runnable closed;
        private final Queue<ByteBuffer> waiting = new ArrayDeque<>();
        private boolean closing;

        private Channel(String id, Consumer<ByteBuffer> received, Runnable closed) {
            this.id = id;
            this.received = received;
            this.closed = closed;
        }

        /** Send a request, which begins with its length. */
        void send(ByteBuffer request) {
            later(() -> waiting.add(request));
        }

        /** Close it behind what it is sending. What waits for the handshake is dropped, so that it cannot arrive late. */
        void close() {
            later(() -> closing = true);
        }

        private void advance() {
            boolean ready = selector.isChannelReady(id);
            if (ready && selector.channel(id).hasSend()) {
                return;
            }
            if (ready && !waiting.isEmpty()) {
                selector.send(new NetworkSend(id, new ByteBufferSend(waiting.remove())));
            } else if (closing) {
                selector.close(id);
                ended(id);
            }
        }
    }
}
