package onceproof.wire;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import java.util.zip.CRC32C;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;

import org.apache.kafka.common.errors.UnsupportedVersionException;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.message.ProduceRequestData;
import org.apache.kafka.common.message.ProduceRequestDataJsonConverter;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.Record;
import org.apache.kafka.common.record.internal.RecordBatch;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.network.RequestConvertToJson;

/**
 * Reads requests and responses with Kafka's own classes, and returns them as JSON by the names of Kafka's message
 * definitions. Of the records in a Produce, only the headers of the batches are returned, and of a Fetch no response.
 *
 * What cannot be read (a version that this release does not have) becomes {"unreadable": why}: it is passed on all the
 * same.
 */
final class Decoder {
    static final int PRODUCE = ApiKeys.PRODUCE.id;
    static final int FETCH = ApiKeys.FETCH.id;
    static final int HEARTBEAT = ApiKeys.HEARTBEAT.id;
    private static final Set<Integer> REPORTED = Set.of(0, 8, 9, 10, 11, 13, 14, 19, 22, 24, 25, 26, 28, 68, 76, 78, 79, 88);

    private Decoder() {
    }

    /** Return whether the requests of an API are reported. */
    static boolean reports(int api) {
        return REPORTED.contains(api);
    }

    /** Return the body of a request. */
    static JsonNode request(Frame frame) {
        try {
            ByteBuffer payload = frame.payload();
            RequestHeader header = header(payload);
            if (frame.api == ApiKeys.PRODUCE.id) {
                return produce(new ProduceRequestData(new ByteBufferAccessor(payload), header.apiVersion()), header);
            }
            return RequestConvertToJson.request(
                AbstractRequest.parseRequest(header.apiKey(), header.apiVersion(), new ByteBufferAccessor(payload)).request);
        } catch (RuntimeException error) {
            return unreadable(error);
        }
    }

    /** Return the body of a response; {@code body} is what follows its correlation id. */
    static JsonNode response(Frame frame, byte[] body) {
        try {
            RequestHeader header = header(frame.payload());
            ByteBuffer whole = ByteBuffer.allocate(Integer.BYTES + body.length);
            whole.putInt(frame.correlation).put(body).flip();
            return RequestConvertToJson.response(AbstractResponse.parseResponse(whole, header), header.apiVersion());
        } catch (RuntimeException error) {
            return unreadable(error);
        }
    }

    /** Return the error codes in a response, without 0, each once; nothing of a response that cannot be read. */
    static List<Integer> errors(Frame frame, byte[] body) {
        JsonNode response = response(frame, body);
        return Stream.of("errorCode", "partitionErrorCode").flatMap(name -> response.findValues(name).stream())
            .map(JsonNode::asInt).filter(code -> code != 0).distinct().toList();
    }

    /** Return the producer ids that a request names, each once. */
    static List<Long> producers(Frame frame) {
        return Stream.of("producerId", "v3AndBelowProducerId").flatMap(name -> frame.body().findValues(name).stream())
            .map(JsonNode::asLong).filter(id -> id >= 0).distinct().toList();
    }

    /** Return whether a request of a share group's member has acknowledgements. */
    static boolean acknowledges(Frame frame) {
        boolean ofShares = frame.api == ApiKeys.SHARE_FETCH.id || frame.api == ApiKeys.SHARE_ACKNOWLEDGE.id;
        return ofShares && frame.body().findValues("acknowledgementBatches").stream().anyMatch(each -> !each.isEmpty());
    }

    /** Read the header of a request. Kafka's classes would read the body of a version that they lack as another one. */
    private static RequestHeader header(ByteBuffer payload) {
        RequestHeader header = RequestHeader.parse(payload);
        ApiKeys api = header.apiKey();
        if (!api.isVersionSupported(header.apiVersion())) {
            throw new UnsupportedVersionException(
                "the request proxy reads versions " + api.oldestVersion() + " to " + api.latestVersion());
        }
        return header;
    }

    private static JsonNode produce(ProduceRequestData data, RequestHeader header) {
        ObjectNode told = (ObjectNode) ProduceRequestDataJsonConverter.write(data, header.apiVersion(), false);
        ArrayNode batches = told.putArray("batches");
        data.topicData().forEach(topic -> topic.partitionData().forEach(partition -> {
            if (partition.records() instanceof MemoryRecords records) {
                for (RecordBatch batch : records.batches()) {
                    ObjectNode one = batches.addObject();
                    one.put("topic", topic.name()).put("topicId", topic.topicId().toString());
                    one.put("partition", partition.index()).put("producerId", batch.producerId());
                    one.put("producerEpoch", batch.producerEpoch()).put("baseSequence", batch.baseSequence());
                    one.put("records", batch.lastOffset() - batch.baseOffset() + 1);
                    one.put("transactional", batch.isTransactional()).put("crc", batch.checksum());
                    one.put("content", content(batch)).put("maxTimestamp", batch.maxTimestamp());
                }
            }
        }));
        told.remove("topicData");
        return told;
    }

    /** Return a checksum of the keys, values and headers of a batch, without its timestamps; null if it is damaged. */
    private static Long content(RecordBatch batch) {
        CRC32C sum = new CRC32C();
        try {
            for (Record record : batch) {
                add(sum, record.key());
                add(sum, record.value());
                for (Header header : record.headers()) {
                    add(sum, StandardCharsets.UTF_8.encode(header.key()));
                    add(sum, header.value() == null ? null : ByteBuffer.wrap(header.value()));
                }
            }
        } catch (RuntimeException damaged) {
            return null;
        }
        return sum.getValue();
    }

    private static void add(CRC32C sum, ByteBuffer bytes) {
        sum.update(ByteBuffer.allocate(Integer.BYTES).putInt(0, bytes == null ? -1 : bytes.remaining()));
        if (bytes != null) {
            sum.update(bytes);
        }
    }

    private static JsonNode unreadable(RuntimeException error) {
        String why = error instanceof UnsupportedVersionException ? error.getMessage() : String.valueOf(error);
        return JsonNodeFactory.instance.objectNode().put("unreadable", why);
    }
}
