import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** Leads a caller to a port in this network namespace. harness/base/doors.py describes the protocol. */
final class Door {
    private static final List<Path> TABLES = List.of(Path.of("/proc/net/tcp"), Path.of("/proc/net/tcp6"));
    private static final int LINE_BYTES_MAX = 100;

    private Door() {}

    static void admit(SocketChannel caller) {
        try (caller) {
            String target = readLine(caller);
            if (target.isEmpty()) {
                listPorts(caller);
            } else {
                lead(caller, target);
            }
        } catch (IOException nobodyListens) {
            // The caller gets no "+", and so has sent nothing.
        }
    }

    private static void listPorts(SocketChannel caller) throws IOException {
        for (Path table : TABLES) {
            for (String row : Files.exists(table) ? Files.readAllLines(table) : List.<String>of()) {
                if (row.contains(" 0A ")) {
                    write(caller, row + "\n");
                }
            }
        }
    }

    private static void lead(SocketChannel caller, String target) throws IOException {
        String[] parts = target.split(" ");
        var address = new InetSocketAddress(InetAddress.getByName(parts[0]), Integer.parseInt(parts[1]));
        try (SocketChannel program = SocketChannel.open(address)) {
            program.setOption(StandardSocketOptions.TCP_NODELAY, true);
            // A caller that hangs up resets its connection, which a Unix socket cannot pass on.
            program.setOption(StandardSocketOptions.SO_LINGER, 0);
            write(caller, "+");
            new Thread(() -> Relay.copy(program, caller)).start();
            Relay.drain(caller, program);
        }
    }

    private static String readLine(SocketChannel caller) throws IOException {
        ByteBuffer line = ByteBuffer.allocate(LINE_BYTES_MAX);
        while (line.hasRemaining() && caller.read(line) >= 0) {
            if (line.get(line.position() - 1) == '\n') {
                return new String(line.array(), 0, line.position() - 1, StandardCharsets.US_ASCII);
            }
        }
        throw new IOException("the caller has sent no line");
    }

    private static void write(SocketChannel caller, String text) throws IOException {
        caller.write(StandardCharsets.US_ASCII.encode(text));
    }
}
