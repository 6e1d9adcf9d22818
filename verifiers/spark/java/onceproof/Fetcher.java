package onceproof;

import java.io.Closeable;
import java.io.IOException;
import java.io.Serializable;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;

import org.apache.kafka.clients.ApiVersions;
import org.apache.kafka.clients.ClientRequest;
import org.apache.kafka.clients.ClientUtils;
import org.apache.kafka.clients.DefaultHostResolver;
import org.apache.kafka.clients.ManualMetadataUpdater;
import org.apache.kafka.clients.NetworkClient;
import org.apache.kafka.clients.NetworkClientUtils;
import org.apache.kafka.clients.admin.AdminClientConfig;
import org.apache.kafka.common.Cluster;
import org.apache.kafka.common.IsolationLevel;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.message.FetchResponseData;
import org.apache.kafka.common.message.ListOffsetsRequestData.ListOffsetsPartition;
import org.apache.kafka.common.message.ListOffsetsRequestData.ListOffsetsTopic;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.FetchRequest;
import org.apache.kafka.common.requests.FetchResponse;
import org.apache.kafka.common.requests.ListOffsetsRequest;
import org.apache.kafka.common.requests.ListOffsetsResponse;
import org.apache.kafka.common.requests.MetadataRequest;
import org.apache.kafka.common.requests.MetadataResponse;
import org.apache.kafka.common.utils.LogContext;
import org.apache.kafka.common.utils.Time;

/**
 * Reads ranges of partitions as the bytes of their batches, which a consumer does not show: with headers, markers and
 * aborted records. It sends Metadata, Fetch, ListOffsets and the requests of `LeaderEpochs`, and nothing else.
 *
 * <pre>
 *     kafka.*      the settings of Kafka's Java client, with any of its security mechanisms
 *     deadline_s   the number of seconds without a batch, before the end of a range, after which it fails
 *     bytes_per_s  the most that it reads; 0: no limit
 * </pre>
 *
 * What retention or compaction removes meanwhile is skipped, and shows as missing offsets.
 *
 * Kafka 3.6 and 3.7 cancel a read from remote storage when the wait of its Fetch is over (KAFKA-15776), and answer without
 * a batch. After such an answer the wait is `REMOTE_WAIT_MS`.
 */
public final class Fetcher implements Closeable {
    static final int REMOTE_WAIT_MS = 15_000;
    static final String REMOTE = "remote storage may need a higher remote.fetch.max.wait.ms of the brokers";
    private static final String ALLOWED = "org.apache.kafka.sasl.oauthbearer.allowed.";
    private static final short VERSION = 12; // the last one that names topics, and not their ids
    private static final int BYTES = 4 << 20, WAIT_MS = 100, REQUEST_MS = 20_000, PAUSE_MS = 200;

    private final Metrics metrics = new Metrics();
    private final NetworkClient client;
    private final List<Node> bootstrap = new ArrayList<>();
    private final long deadlineMs, bytesPerSecond, beganMs = now();
    private long bytes;
    private Range range;
    private long position;
    private Node broker;
    private int waitMs;
    /** The highest log start offset that the broker has told since `begin`. */
    long logStart;

    Fetcher(Map<String, String> options) {
        AdminClientConfig config = new AdminClientConfig(settings(options));
        ClientUtils.parseAndValidateAddresses(config)
            .forEach(each -> bootstrap.add(new Node(-1 - bootstrap.size(), each.getHostString(), each.getPort())));
        deadlineMs = 1000 * Long.parseLong(options.get("deadline_s"));
        bytesPerSecond = Long.parseLong(options.getOrDefault("bytes_per_s", "0"));
        client = ClientUtils.createNetworkClient(config, config.getString(AdminClientConfig.CLIENT_ID_CONFIG), metrics,
            "onceproof", new LogContext(), new ApiVersions(), Time.SYSTEM, 1, REQUEST_MS, null,
            new ManualMetadataUpdater(), new DefaultHostResolver(), null, null);
    }

    /** Writes ranges into files, as segments. Each line has a range, a tab and the path. */
    public static void copy(Map<String, String> options, String lines) throws IOException {
        try (Fetcher fetcher = new Fetcher(options)) {
            for (String line : lines.lines().toList()) {
                fetcher.begin(Range.of(line));
                try (FileChannel file = FileChannel.open(Path.of(line.split("\t", 6)[5]), StandardOpenOption.CREATE_NEW,
                    StandardOpenOption.WRITE)) {
                    for (ByteBuffer batches = fetcher.next(); batches != null; batches = fetcher.next()) {
                        while (batches.hasRemaining()) {
                            file.write(batches);
                        }
                    }
                }
            }
        }
    }

    /** The options that begin with `kafka.`, without that prefix. The lists of `oauth.py` among them become system properties. */
    static Map<String, Object> settings(Map<String, String> options) {
        Map<String, Object> settings = new HashMap<>();
        options.forEach((name, value) -> {
            if (name.startsWith("kafka.")) {
                settings.put(name.substring("kafka.".length()), value);
            }
        });
        settings.forEach((name, value) -> {
            if (name.startsWith(ALLOWED)) {
                allow(name, (String) value);
            }
        });
        return settings;
    }

    /** Adds to a list, since other tasks may be reading another cluster. */
    private static synchronized void allow(String property, String values) {
        String both = System.getProperty(property, values) + "," + values;
        System.setProperty(property, String.join(",", new LinkedHashSet<>(List.of(both.split(",")))));
    }

    void begin(Range wanted) {
        range = wanted;
        position = logStart = wanted.start();
        broker = null;
        waitMs = WAIT_MS;
    }

    /** The next complete batches that begin before the end of the range; null at its end. */
    ByteBuffer next() throws IOException {
        long movedMs = now();
        while (position < range.end()) {
            long before = position;
            String seen = "no batch";
            try {
                ByteBuffer batches = fetch();
                if (batches.hasRemaining()) {
                    Time.SYSTEM.sleep(bytesPerSecond == 0 ? 0 : Math.max(0, beganMs + 1000 * bytes / bytesPerSecond - now()));
                    return batches;
                }
                seen += waitMs == REMOTE_WAIT_MS ? "; " + REMOTE : "";
            } catch (IOException | RetriableException error) {
                seen = error.getMessage();
                tryAnotherBroker();
                Time.SYSTEM.sleep(PAUSE_MS);
            }
            if (position > before) {
                movedMs = now();
            } else if (now() - movedMs > deadlineMs) {
                throw new IOException(range.place() + ": nothing came in " + deadlineMs / 1000 + " s from offset " + position
                    + " on, and the range ends at " + range.end() + "; last seen: " + seen);
            }
        }
        return null;
    }

    /** The answer to one Fetch from an offset of the range. Throws IOException or KafkaException if it is an error. */
    FetchResponseData.PartitionData once(long offset, IsolationLevel isolation) throws IOException {
        FetchResponseData.PartitionData data = answer(offset, isolation);
        Errors.forCode(data.errorCode()).maybeThrow();
        return data;
    }

    private FetchResponseData.PartitionData answer(long offset, IsolationLevel isolation) throws IOException {
        FetchResponseData.PartitionData data = request(offset, isolation);
        long readable = isolation == IsolationLevel.READ_COMMITTED ? data.lastStableOffset() : data.highWatermark();
        if (waitMs == WAIT_MS && data.errorCode() == Errors.NONE.code() && offset < readable
            && FetchResponse.recordsSize(data) == 0) {
            waitMs = REMOTE_WAIT_MS;
            return request(offset, isolation);
        }
        return data;
    }

    private FetchResponseData.PartitionData request(long offset, IsolationLevel isolation) throws IOException {
        if (broker == null) {
            broker = find();
        }
        int most = (int) (bytesPerSecond == 0 ? BYTES : Math.min(BYTES, bytesPerSecond));
        var wanted = new FetchRequest.PartitionData(Uuid.ZERO_UUID, offset, -1, most, Optional.empty());
        var request = FetchRequest.Builder.forConsumer(VERSION, waitMs, 1, Map.of(range.place(), wanted));
        FetchResponse response = (FetchResponse) send(broker, request.setMaxBytes(most).isolationLevel(isolation));
        response.error().maybeThrow();
        if (response.data().responses().isEmpty()) { // as when a quota throttles this client
            return new FetchResponseData.PartitionData().setRecords(MemoryRecords.EMPTY);
        }
        return response.data().responses().get(0).partitions().get(0);
    }

    private ByteBuffer fetch() throws IOException {
        FetchResponseData.PartitionData data = answer(position, IsolationLevel.READ_UNCOMMITTED);
        if (data.errorCode() == Errors.OFFSET_OUT_OF_RANGE.code()) {
            logStart = Math.max(logStart, earliest());
            String why = position < logStart ? "" : ": the log ends before this offset, so it was truncated";
            position = Math.max(position, logStart);
            throw new IOException(Errors.OFFSET_OUT_OF_RANGE.name() + why);
        }
        Errors.forCode(data.errorCode()).maybeThrow();
        logStart = Math.max(logStart, data.logStartOffset());
        ByteBuffer batches = ((MemoryRecords) FetchResponse.recordsOrFail(data)).buffer();
        bytes += batches.remaining();
        return complete(batches);
    }

    /** Cuts off the batch that a response ends in, and those behind the range; moves the position behind the others. */
    private ByteBuffer complete(ByteBuffer batches) throws IOException {
        Segment segment = new Segment(batches);
        long rest = batches.remaining();
        while (position < range.end() && segment.next()) {
            position = segment.last() + 1;
            rest = segment.first() < range.end() ? segment.rest() : rest;
        }
        return batches.limit(batches.limit() - (int) rest);
    }

    /** Each replica applies the retention by itself, and a follower tells its start only to the debugging replica id. */
    long earliest() throws IOException {
        var partition = new ListOffsetsPartition().setPartitionIndex(range.partition())
            .setTimestamp(ListOffsetsRequest.EARLIEST_TIMESTAMP);
        var request = range.replica() < 0 ? ListOffsetsRequest.Builder.forConsumer(false, IsolationLevel.READ_UNCOMMITTED)
            : ListOffsetsRequest.Builder.forReplica(ApiKeys.LIST_OFFSETS.latestVersion(false), ListOffsetsRequest.DEBUGGING_REPLICA_ID);
        request.setTargetTimes(List.of(new ListOffsetsTopic().setName(range.topic()).setPartitions(List.of(partition))));
        var answer = ((ListOffsetsResponse) send(find(), request)).topics().get(0).partitions().get(0);
        Errors.forCode(answer.errorCode()).maybeThrow();
        return answer.offset();
    }

    private Node find() throws IOException {
        Cluster cluster = metadata(List.of(range.topic())).buildCluster();
        return range.replica() < 0 ? cluster.leaderFor(range.place()) : cluster.nodeById(range.replica());
    }

    void tryAnotherBroker() {
        broker = null;
        Collections.rotate(bootstrap, 1);
    }

    MetadataResponse metadata(List<String> topics) throws IOException {
        return (MetadataResponse) send(bootstrap.get(0), new MetadataRequest.Builder(topics, false));
    }

    AbstractResponse send(Node node, AbstractRequest.Builder<?> request) throws IOException {
        if (node == null) {
            throw new IOException("no broker has the partition");
        }
        if (!NetworkClientUtils.awaitReady(client, node, Time.SYSTEM, REQUEST_MS)) {
            throw new IOException(node.host() + ":" + node.port() + " does not answer");
        }
        ClientRequest sent = client.newClientRequest(node.idString(), request, Time.SYSTEM.milliseconds(), true);
        return NetworkClientUtils.sendAndReceive(client, sent, Time.SYSTEM).responseBody();
    }

    private static long now() {
        return Time.SYSTEM.hiResClockMs();
    }

    @Override
    public void close() {
        client.close();
        metrics.close();
    }

    /** Offsets of a partition, the end not included, on the broker with the id `replica`; -1 stands for the leader. */
    record Range(String topic, int partition, int replica, long start, long end) implements Serializable {
        /** The range of a line that has its fields, with tabs. */
        static Range of(String line) {
            String[] fields = line.split("\t");
            return new Range(fields[0], Integer.parseInt(fields[1]), Integer.parseInt(fields[2]), Long.parseLong(fields[3]),
                Long.parseLong(fields[4]));
        }

        TopicPartition place() {
            return new TopicPartition(topic, partition);
        }
    }
}
