import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;

import org.apache.kafka.server.log.remote.storage.LogSegmentData;
import org.apache.kafka.server.log.remote.storage.RemoteLogSegmentMetadata;
import org.apache.kafka.server.log.remote.storage.RemoteStorageException;
import org.apache.kafka.server.log.remote.storage.RemoteStorageManager;

/** Remote storage (KIP-405) in the broker's memory, which takes as long for a read as a slow object store. */
public final class SlowStorage implements RemoteStorageManager {
    private static final int READ_MS = 700;
    private final Map<String, byte[]> objects = new ConcurrentHashMap<>();

    private static String name(RemoteLogSegmentMetadata segment, Object part) {
        return segment.remoteLogSegmentId().id() + "/" + part;
    }

    @Override
    public Optional<RemoteLogSegmentMetadata.CustomMetadata> copyLogSegmentData(RemoteLogSegmentMetadata segment,
        LogSegmentData data) throws RemoteStorageException {
        try {
            objects.put(name(segment, "log"), Files.readAllBytes(data.logSegment()));
            objects.put(name(segment, IndexType.OFFSET), Files.readAllBytes(data.offsetIndex()));
            objects.put(name(segment, IndexType.TIMESTAMP), Files.readAllBytes(data.timeIndex()));
        } catch (IOException error) {
            throw new RemoteStorageException(error);
        }
        return Optional.empty();
    }

    @Override
    public InputStream fetchLogSegment(RemoteLogSegmentMetadata segment, int start) throws RemoteStorageException {
        return fetchLogSegment(segment, start, segment.segmentSizeInBytes() - 1);
    }

    @Override
    public InputStream fetchLogSegment(RemoteLogSegmentMetadata segment, int start, int last) throws RemoteStorageException {
        try {
            Thread.sleep(READ_MS);
        } catch (InterruptedException cancelled) {
            throw new RemoteStorageException(cancelled);
        }
        return new ByteArrayInputStream(objects.get(name(segment, "log")), start, last - start + 1);
    }

    @Override
    public InputStream fetchIndex(RemoteLogSegmentMetadata segment, IndexType type) {
        return new ByteArrayInputStream(objects.getOrDefault(name(segment, type), new byte[0]));
    }

    @Override
    public void deleteLogSegmentData(RemoteLogSegmentMetadata segment) {
        objects.keySet().removeIf(each -> each.startsWith(name(segment, "")));
    }

    @Override
    public void configure(Map<String, ?> settings) { }

    @Override
    public void close() { }
}
