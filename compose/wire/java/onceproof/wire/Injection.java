package onceproof.wire;

import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;

import org.apache.kafka.common.message.FetchResponseData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.FetchResponse;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.requests.RequestUtils;
import org.apache.kafka.common.requests.ResponseHeader;

/**
 * An error in place of the answer to one request: what the broker is sent, and what its answer becomes.
 *
 * The error response is made by Kafka's own class of the request, as on a broker. In place of a request that is to have
 * no effect, the broker gets an ApiVersions with its correlation id, so that the answers of a connection stay in order.
 */
final class Injection {
    private static final int HEAD = 10; // the bytes of a request header without a client id

    final byte[] sent;
    private final Rule rule;
    private final RequestHeader header;
    private final AbstractResponse refusal;
    private final boolean delivered;
    private final boolean shortened; // the broker does not see one partition, so the client must get the error for it

    Injection(Frame frame, Rule rule) {
        this.rule = rule;
        ByteBuffer payload = frame.payload();
        header = RequestHeader.parse(payload);
        AbstractRequest request =
            AbstractRequest.parseRequest(header.apiKey(), header.apiVersion(), new ByteBufferAccessor(payload)).request;
        ApiMessage data = request.data(); // a ProduceRequest may let go of it
        refusal = request.getErrorResponse(0, rule.error.exception());
        boolean inPart = rule.onePartition && header.apiKey() != ApiKeys.ADD_PARTITIONS_TO_TXN;
        delivered = rule.applied || inPart || editsResponse();
        shortened = inPart && !rule.applied && !editsResponse();
        if (shortened) {
            Partitions.Entry refused = Partitions.of(refusal.data()).get(0);
            Partitions.of(data).stream().filter(refused::same).forEach(Partitions.Entry::remove);
            sent = framed(RequestUtils.serialize(header.data(), header.headerVersion(), data, header.apiVersion()));
        } else {
            sent = delivered ? frame.bytes : framed(ByteBuffer.allocate(HEAD).putShort(ApiKeys.API_VERSIONS.id)
                .putShort((short) 0).putInt(frame.correlation).putShort((short) 0).flip());
        }
    }

    /** Return the number of partitions that a request names. */
    static int partitions(Frame frame) {
        ByteBuffer payload = frame.payload();
        RequestHeader header = RequestHeader.parse(payload);
        return Partitions.of(AbstractRequest.parseRequest(header.apiKey(), header.apiVersion(),
            new ByteBufferAccessor(payload)).request.data()).size();
    }

    /** Return whether the answer to a Fetch or ShareFetch has records; {@code body} is what follows its correlation id. */
    static boolean hasRecords(Frame fetch, byte[] body) {
        if (fetch.api == ApiKeys.SHARE_FETCH.id) {
            return Decoder.response(fetch, body).findValues("acquiredRecords").stream().anyMatch(each -> !each.isEmpty());
        }
        return !withRecords(parse(RequestHeader.parse(fetch.payload()), body).data()).isEmpty();
    }

    /**
     * Return what the client is told, behind the correlation id, as {@code body} is the broker's answer. Returns null if
     * the error does not fit that answer: the broker has refused the request itself, or it has no partition to fail.
     */
    byte[] given(byte[] body) {
        ApiMessage data = delivered ? edited(parse(header, body)) : refused();
        if (data == null) {
            return null;
        }
        ResponseHeader head = header.toResponseHeader();
        ByteBuffer whole = RequestUtils.serialize(head.data(), head.headerVersion(), data, header.apiVersion());
        return Arrays.copyOfRange(whole.array(), Integer.BYTES, whole.limit());
    }

    /** Return whether the request only reads, and the error stands at partitions of the broker's own answer. */
    private boolean editsResponse() {
        return rule.atPartitions && (header.apiKey() == ApiKeys.FETCH || header.apiKey() == ApiKeys.OFFSET_FETCH);
    }

    private ApiMessage refused() {
        if (header.apiKey() == ApiKeys.FETCH) { // an error of the fetch session
            return new FetchResponseData().setErrorCode(rule.error.code());
        }
        if (rule.onePartition) { // AddPartitionsToTxn adds all partitions or none
            Partitions.of(refusal.data()).stream().skip(1).forEach(each ->
                Partitions.set(each.partition(), "setPartitionErrorCode", short.class, Errors.OPERATION_NOT_ATTEMPTED.code()));
        }
        return refusal.data();
    }

    private ApiMessage edited(AbstractResponse response) {
        if (!shortened && response.errorCounts().keySet().stream().anyMatch(each -> each != Errors.NONE)) {
            return null;
        }
        ApiMessage data = response.data();
        if (!editsResponse()) {
            if (!rule.onePartition) {
                return refusal.data();
            }
            Partitions.of(refusal.data()).get(0).moveTo(data);
            return data;
        }
        List<Partitions.Entry> entries = data instanceof FetchResponseData ? withRecords(data) : Partitions.of(data);
        entries.stream().limit(rule.onePartition ? 1 : entries.size()).forEach(this::fail);
        return entries.isEmpty() ? null : data;
    }

    private void fail(Partitions.Entry entry) {
        if (entry.partition() instanceof FetchResponseData.PartitionData fetched) {
            entry.partitions().remove(fetched);
            entry.partitions().add(FetchResponse.partitionResponse(fetched.partitionIndex(), rule.error));
            return;
        }
        Partitions.set(entry.partition(), "setErrorCode", short.class, rule.error.code());
        Partitions.set(entry.partition(), "setCommittedOffset", long.class, -1L);
        Partitions.set(entry.partition(), "setCommittedLeaderEpoch", int.class, -1);
        Partitions.set(entry.partition(), "setMetadata", String.class, "");
    }

    private static List<Partitions.Entry> withRecords(ApiMessage fetched) {
        return Partitions.of(fetched).stream()
            .filter(each -> FetchResponse.recordsSize((FetchResponseData.PartitionData) each.partition()) > 0).toList();
    }

    private static AbstractResponse parse(RequestHeader header, byte[] body) {
        ByteBuffer whole = ByteBuffer.allocate(Integer.BYTES + body.length);
        return AbstractResponse.parseResponse(whole.putInt(header.correlationId()).put(body).flip(), header);
    }

    private static byte[] framed(ByteBuffer payload) {
        return ByteBuffer.allocate(Integer.BYTES + payload.remaining()).putInt(payload.remaining()).put(payload).array();
    }
}
