import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Reads partition 0 to its end from each offset, and prints a line of offset=value for each. It does so with
 * read_uncommitted, and then with read_committed. Arguments: address, topic, end offset.
 */
public class ReadFromOffsets {
    public static void main(String[] args) {
        long end = Long.parseLong(args[2]);
        var partition = new TopicPartition(args[1], 0);
        for (String level : List.of("read_uncommitted", "read_committed")) {
            Map<String, Object> config = Map.of("bootstrap.servers", args[0], "isolation.level", level,
                "fetch.max.wait.ms", "10", "auto.offset.reset", "none");
            try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
                consumer.assign(List.of(partition));
                for (long from = 0; from < end; from++) {
                    consumer.seek(partition, from);
                    var records = new ArrayList<String>();
                    while (consumer.position(partition) < end) {
                        consumer.poll(Duration.ofMillis(100)).forEach(r -> records.add(r.offset() + "=" + r.value()));
                    }
                    System.out.println(String.join(" ", records));
                }
            }
        }
    }
}
