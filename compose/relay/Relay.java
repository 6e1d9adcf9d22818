import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.net.StandardProtocolFamily;
import java.net.StandardSocketOptions;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.security.Security;

/**
 * Passes TCP connections on to Unix sockets, which are the only way out of the network of a Compose project's run.
 * Each argument is HOST:PORT=PATH, PATH=HOST:PORT for a way in, or PATH=door for a {@link Door}. It prints "ready" when
 * it listens at all of them.
 */
public final class Relay {
    public static void main(String[] routes) throws IOException {
        // A service that is started again may get another address.
        Security.setProperty("networkaddress.cache.ttl", "0");
        Security.setProperty("networkaddress.cache.negative.ttl", "0");
        for (String route : routes) {
            String[] ends = route.split("=", 2);
            boolean leadsIn = ends[0].startsWith("/");
            var server = ServerSocketChannel.open(leadsIn ? StandardProtocolFamily.UNIX : StandardProtocolFamily.INET);
            server.bind(address(ends[0]), 1024);
            new Thread(() -> serve(server, ends[1])).start();
        }
        System.out.println("ready");
    }

    private static SocketAddress address(String text) throws IOException {
        if (text.startsWith("/")) {
            return UnixDomainSocketAddress.of(text);
        }
        String[] parts = text.split(":");
        return new InetSocketAddress(InetAddress.getByName(parts[0]), Integer.parseInt(parts[1]));
    }

    private static void serve(ServerSocketChannel server, String target) {
        try {
            while (true) {
                SocketChannel client = server.accept();
                new Thread(target.equals("door") ? () -> Door.admit(client) : () -> pass(client, target)).start();
            }
        } catch (IOException error) {
            error.printStackTrace();
            System.exit(1);
        }
    }

    private static void pass(SocketChannel client, String target) {
        try (client; SocketChannel outside = SocketChannel.open(address(target))) {
            (target.startsWith("/") ? client : outside).setOption(StandardSocketOptions.TCP_NODELAY, true);
            new Thread(() -> copy(client, outside)).start();
            copy(outside, client);
        } catch (IOException nobodyListens) {
            // The client sees its connection closed, as at a port that Docker publishes.
        }
    }

    static void drain(SocketChannel source, SocketChannel target) throws IOException {
        ByteBuffer buffer = ByteBuffer.allocate(1 << 16);
        while (source.read(buffer.clear()) >= 0) {
            for (buffer.flip(); buffer.hasRemaining(); ) {
                target.write(buffer);
            }
        }
    }

    static void copy(SocketChannel source, SocketChannel target) {
        try {
            drain(source, target);
        } catch (IOException closed) {
            // The other side learns of it below.
        }
        try {
            target.shutdownOutput();
        } catch (IOException closed) {
            // It knows already.
        }
    }
}
