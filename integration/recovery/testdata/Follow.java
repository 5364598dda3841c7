import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Reads the topics events and keyed from offset 0, and prints TOPIC OFFSET VALUE. A reset or a truncation prints an error. */
public class Follow {
    public static void main(String[] args) {
        Map<String, Object> settings = Map.of(
            "bootstrap.servers", args[0], "group.id", "java", "auto.offset.reset", "none", "isolation.level", "read_committed");
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            var partitions = List.of(new TopicPartition("events", 0), new TopicPartition("keyed", 0));
            consumer.assign(partitions);
            partitions.forEach(p -> consumer.seek(p, 0));
            while (true) {
                consumer.poll(Duration.ofSeconds(1)).forEach(r -> System.out.println(r.topic() + " " + r.offset() + " " + r.value()));
            }
        } catch (RuntimeException e) {
            System.out.println("error: " + e);
        }
    }
}
