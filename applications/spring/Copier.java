package example;

import java.util.List;
import java.util.Map;

import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TimeoutException;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.context.event.EventListener;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.config.ContainerCustomizer;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.event.ConsumerStoppedEvent;
import org.springframework.kafka.listener.AfterRollbackProcessor;
import org.springframework.kafka.listener.ConcurrentMessageListenerContainer;
import org.springframework.kafka.listener.DefaultAfterRollbackProcessor;
import org.springframework.kafka.listener.MessageListenerContainer;

/** Copies records. With a transaction id prefix, the listener container puts each poll into one transaction. */
@SpringBootApplication
public class Copier {
    private final KafkaTemplate<String, String> template;
    private final String target;

    public Copier(KafkaTemplate<String, String> template, @Value("${copier.target}") String target) {
        this.template = template;
        this.target = target;
    }

    @KafkaListener(topics = "${copier.source}", batch = "true")
    public void copy(List<ConsumerRecord<String, String>> records) {
        for (var record : records) {
            template.send(target, record.partition(), record.key(), record.value());
        }
    }

    /** A container whose transaction has timed out would otherwise go on after the records of that transaction. */
    @Bean
    static ContainerCustomizer<Object, Object, ConcurrentMessageListenerContainer<Object, Object>> stopWhenFenced() {
        return container -> container.getContainerProperties().setStopContainerWhenFenced(true);
    }

    /** The new consumer starts at the committed offsets. */
    @EventListener
    public void restartWhenFenced(ConsumerStoppedEvent event) {
        if (event.getReason() == ConsumerStoppedEvent.Reason.FENCED) {
            event.getSource(MessageListenerContainer.class).start();
        }
    }

    /** A commit that has timed out may have taken effect. The default would process its records again. */
    @Bean
    static AfterRollbackProcessor<Object, Object> goOnFromCommittedOffsets() {
        var rewind = new DefaultAfterRollbackProcessor<Object, Object>();
        return (records, consumer, container, error, recoverable, mode) -> {
            rewind.process(records, consumer, container, error, recoverable, mode);
            if (error instanceof TimeoutException) {
                committed(consumer).forEach((partition, offset) -> {
                    if (offset != null) {
                        consumer.seek(partition, offset);
                    }
                });
            }
        };
    }

    /** The consumer waits until the offsets of a transaction are committed or aborted. */
    private static Map<TopicPartition, OffsetAndMetadata> committed(Consumer<?, ?> consumer) {
        while (true) {
            try {
                return consumer.committed(consumer.assignment());
            } catch (TimeoutException undecided) {
                System.err.println("the committed offsets are not known yet: " + undecided.getMessage());
            }
        }
    }

    public static void main(String[] arguments) {
        SpringApplication.run(Copier.class, arguments);
    }
}
