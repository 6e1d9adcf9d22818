package onceproof.wire;

import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Objects;

/**
 * The partitions in the data of a request or a response. Kafka's generated classes have no common type for them, and
 * name the same lists differently in each API, so they are found by the names of their accessors.
 */
final class Partitions {
    private Partitions() {
    }

    /** A partition's entry, with the entry of its topic and the lists that they are in. */
    record Entry(Collection<Object> topics, Object topic, Collection<Object> partitions, Object partition) {
        /** Return whether the other one is about the same partition. */
        boolean same(Entry other) {
            return sameTopic(topic, other.topic) && Objects.equals(index(), other.index());
        }

        private Object index() {
            return get(partition, "partitionIndex", "index");
        }

        /** Take it out of its message, and its topic too if that has no other partition. */
        void remove() {
            partitions.remove(partition);
            if (partitions.isEmpty()) {
                topics.remove(topic);
            }
        }

        /** Put it into another message of its type, in place of what that has for the partition. */
        void moveTo(Object message) {
            of(message).stream().filter(this::same).forEach(Entry::remove);
            Collection<Object> theirs = topicsOf(message);
            for (Object each : theirs) {
                if (sameTopic(topic, each)) {
                    partitionsOf(each).add(partition);
                    return;
                }
            }
            topics.remove(topic);
            partitions.retainAll(List.of(partition));
            theirs.add(topic);
        }
    }

    /** Return the entries of all partitions of a message, in its order. */
    static List<Entry> of(Object message) {
        List<Entry> found = new ArrayList<>();
        Collection<Object> topics = topicsOf(message);
        for (Object topic : topics) {
            Collection<Object> partitions = partitionsOf(topic);
            partitions.forEach(partition -> found.add(new Entry(topics, topic, partitions, partition)));
        }
        return found;
    }

    /** Set a field of an entry. */
    static void set(Object entry, String setter, Class<?> type, Object value) {
        try {
            entry.getClass().getMethod(setter, type).invoke(entry, value);
        } catch (ReflectiveOperationException error) {
            throw new IllegalStateException(error);
        }
    }

    private static boolean sameTopic(Object one, Object other) {
        Object id = get(one, "topicId");
        boolean byId = id != null && !id.equals(org.apache.kafka.common.Uuid.ZERO_UUID);
        return byId ? id.equals(get(other, "topicId")) : Objects.equals(get(one, "name"), get(other, "name"));
    }

    private static Collection<Object> topicsOf(Object message) {
        Collection<Object> groups = list(message, "groups");
        Object holder = groups.isEmpty() ? message : groups.iterator().next();
        return list(holder, "v3AndBelowTopics", "resultsByTopicV3AndBelow", "topicData", "responses", "topics");
    }

    private static Collection<Object> partitionsOf(Object topic) {
        return list(topic, "resultsByPartition", "partitionData", "partitionResponses", "partitions", "partitionIndexes");
    }

    @SuppressWarnings("unchecked")
    private static Collection<Object> list(Object holder, String... accessors) {
        Object found = get(holder, accessors);
        return found == null ? List.of() : (Collection<Object>) found;
    }

    private static Object get(Object holder, String... accessors) {
        for (String accessor : accessors) {
            try {
                return holder.getClass().getMethod(accessor).invoke(holder);
            } catch (ReflectiveOperationException other) {
                // This API has another name for it.
            }
        }
        return null;
    }
}
