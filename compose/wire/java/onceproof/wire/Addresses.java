package onceproof.wire;

import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.util.Collection;
import java.util.EnumSet;
import java.util.Map;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.function.ToIntFunction;

import com.fasterxml.jackson.databind.JsonNode;

import org.apache.kafka.common.message.ApiVersionsResponseData;
import org.apache.kafka.common.message.DescribeClusterResponseData;
import org.apache.kafka.common.message.FetchResponseData;
import org.apache.kafka.common.message.FindCoordinatorResponseData;
import org.apache.kafka.common.message.MetadataResponseData;
import org.apache.kafka.common.message.ProduceResponseData;
import org.apache.kafka.common.message.ShareAcknowledgeResponseData;
import org.apache.kafka.common.message.ShareFetchResponseData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.RequestUtils;
import org.apache.kafka.common.requests.ResponseHeader;

/**
 * Puts the ports of a lane in the place of the addresses that brokers advertise: in Metadata, FindCoordinator and
 * DescribeCluster, and where a response names a new leader (KIP-951).
 *
 * A broker that has joined the cluster later has no port, and is left out. ApiVersions offers no version that this release
 * cannot read, since a client would otherwise get around the lane.
 */
final class Addresses {
    static final String HOST = "127.0.0.1";
    private static final Set<ApiKeys> APIS = EnumSet.of(ApiKeys.METADATA, ApiKeys.FIND_COORDINATOR, ApiKeys.DESCRIBE_CLUSTER,
        ApiKeys.PRODUCE, ApiKeys.FETCH, ApiKeys.SHARE_FETCH, ApiKeys.SHARE_ACKNOWLEDGE, ApiKeys.API_VERSIONS);

    private final JsonNode ports;
    private final Map<Integer, InetSocketAddress> brokers;

    /** `ports` has the port of each broker's id; `brokers` is told where they are now. */
    Addresses(JsonNode ports, Map<Integer, InetSocketAddress> brokers) {
        this.ports = ports;
        this.brokers = brokers;
    }

    /** Return whether the response to a request may have to be rewritten. */
    static boolean areIn(Frame request) {
        return ApiKeys.hasId(request.api) && APIS.contains(ApiKeys.forId(request.api));
    }

    /** Return the response as the client gets it; both are without their length. */
    ByteBuffer rewritten(Frame request, ByteBuffer response) {
        ApiKeys api = ApiKeys.forId(request.api);
        short version = (short) request.version, headerVersion = api.responseHeaderVersion(version);
        ByteBuffer bytes = response.duplicate();
        ResponseHeader header = ResponseHeader.parse(bytes, headerVersion);
        if (api == ApiKeys.API_VERSIONS && bytes.getShort(bytes.position()) != Errors.NONE.code()) {
            return response; // it has version 0, whatever was asked for
        }
        ApiMessage body = api.messageType.newResponse();
        body.read(new ByteBufferAccessor(bytes), version);
        return rewrite(body, version) ? RequestUtils.serialize(header.data(), headerVersion, body, version) : response;
    }

    private boolean rewrite(ApiMessage body, short version) {
        if (body instanceof MetadataResponseData data) {
            data.brokers().forEach(each -> brokers.replace(each.nodeId(), InetSocketAddress.createUnresolved(each.host(), each.port())));
            return move(data.brokers(), each -> each.nodeId(), (each, port) -> each.setHost(HOST).setPort(port));
        } else if (body instanceof DescribeClusterResponseData data) {
            return move(data.brokers(), each -> each.brokerId(), (each, port) -> each.setHost(HOST).setPort(port));
        } else if (body instanceof ProduceResponseData data) {
            return move(data.nodeEndpoints(), each -> each.nodeId(), (each, port) -> each.setHost(HOST).setPort(port));
        } else if (body instanceof FetchResponseData data) {
            return move(data.nodeEndpoints(), each -> each.nodeId(), (each, port) -> each.setHost(HOST).setPort(port));
        } else if (body instanceof ShareFetchResponseData data) {
            return move(data.nodeEndpoints(), each -> each.nodeId(), (each, port) -> each.setHost(HOST).setPort(port));
        } else if (body instanceof ShareAcknowledgeResponseData data) {
            return move(data.nodeEndpoints(), each -> each.nodeId(), (each, port) -> each.setHost(HOST).setPort(port));
        } else if (body instanceof FindCoordinatorResponseData data) {
            coordinators(data, version);
        } else if (body instanceof ApiVersionsResponseData data) {
            data.apiKeys().stream().filter(each -> ApiKeys.hasId(each.apiKey())).forEach(each ->
                each.setMaxVersion((short) Math.min(each.maxVersion(), ApiKeys.forId(each.apiKey()).latestVersion())));
        }
        return true;
    }

    /** A coordinator without a port gets the port 0, at which no client reaches anything. */
    private void coordinators(FindCoordinatorResponseData data, short version) {
        if (version < 4 && data.nodeId() >= 0) {
            data.setHost(HOST).setPort(port(data.nodeId()));
        }
        data.coordinators().stream().filter(each -> each.nodeId() >= 0).forEach(each -> each.setHost(HOST).setPort(port(each.nodeId())));
    }

    private <Node> boolean move(Collection<Node> nodes, ToIntFunction<Node> id, BiConsumer<Node, Integer> to) {
        boolean any = !nodes.isEmpty();
        nodes.removeIf(each -> port(id.applyAsInt(each)) == 0);
        nodes.forEach(each -> to.accept(each, port(id.applyAsInt(each))));
        return any;
    }

    private int port(int broker) {
        return ports.path(String.valueOf(broker)).asInt(0);
    }
}
