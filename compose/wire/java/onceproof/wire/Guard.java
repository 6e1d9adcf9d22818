package onceproof.wire;

import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

import com.fasterxml.jackson.databind.JsonNode;

import org.apache.kafka.common.protocol.ApiKeys;

/** Refuses the requests that would change a topic or a group which existed before the run. Reading them is allowed. */
final class Guard {
    // The fields, by the names of Kafka's message definitions, in which a request names what it changes.
    private static final Map<ApiKeys, List<String>> TOPICS = Map.of(
        ApiKeys.PRODUCE, List.of("topic", "topicId"),
        ApiKeys.ADD_PARTITIONS_TO_TXN, List.of("name"), // a marker would follow
        ApiKeys.DELETE_TOPICS, List.of("name", "topicId", "topicNames"),
        ApiKeys.DELETE_RECORDS, List.of("name"),
        ApiKeys.CREATE_PARTITIONS, List.of("name"),
        ApiKeys.ALTER_CONFIGS, List.of("resourceName"),
        ApiKeys.INCREMENTAL_ALTER_CONFIGS, List.of("resourceName"),
        ApiKeys.ALTER_PARTITION_REASSIGNMENTS, List.of("name"));
    private static final Set<ApiKeys> GROUPS = Set.of(ApiKeys.JOIN_GROUP, ApiKeys.LEAVE_GROUP, ApiKeys.CONSUMER_GROUP_HEARTBEAT,
        ApiKeys.STREAMS_GROUP_HEARTBEAT, ApiKeys.SHARE_GROUP_HEARTBEAT, ApiKeys.OFFSET_COMMIT, ApiKeys.TXN_OFFSET_COMMIT,
        ApiKeys.OFFSET_DELETE, ApiKeys.DELETE_GROUPS);

    private final Set<String> topics = new HashSet<>(), groups = new HashSet<>();

    /** `foreign` has the names and ids of `topics`, and the ids of `groups`. */
    Guard(JsonNode foreign) {
        foreign.path("topics").forEach(each -> topics.add(each.asText()));
        foreign.path("groups").forEach(each -> groups.add(each.asText()));
    }

    /** Return the name of a request and what it would change, as one line; null if it may pass. */
    String refusal(Frame request) {
        if (!ApiKeys.hasId(request.api)) {
            return null;
        }
        ApiKeys api = ApiKeys.forId(request.api);
        String topic = named(request, TOPICS.getOrDefault(api, List.of()), topics);
        String group = named(request, GROUPS.contains(api) ? List.of("groupId", "groupsNames") : List.of(), groups);
        return topic != null ? api.name + " topic " + topic : group != null ? api.name + " group " + group.replace('\n', ' ') : null;
    }

    private static String named(Frame request, List<String> fields, Set<String> foreign) {
        for (String field : foreign.isEmpty() ? List.<String>of() : fields) {
            for (JsonNode value : request.body().findValues(field)) {
                for (JsonNode each : value.isArray() ? value : List.of(value)) {
                    if (foreign.contains(each.asText())) {
                        return each.asText();
                    }
                }
            }
        }
        return null;
    }
}
