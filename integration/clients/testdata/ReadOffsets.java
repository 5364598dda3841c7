import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/**
 * Reads partition 0 from its start, and prints the offsets. A line of standard input gives their number.
 * Arguments: address, topic, fetch.max.wait.ms.
 */
public class ReadOffsets {
    public static void main(String[] args) {
        Map<String, Object> config = Map.of("bootstrap.servers", args[0], "fetch.max.wait.ms", args[2]);
        try (var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            var partition = new TopicPartition(args[1], 0);
            consumer.assign(List.of(partition));
            consumer.seek(partition, 0);
            int count = new Scanner(System.in).nextInt();
            var offsets = new ArrayList<String>();
            while (offsets.size() < count) {
                consumer.poll(Duration.ofSeconds(1)).forEach(record -> offsets.add(Long.toString(record.offset())));
            }
            System.out.println(String.join(" ", offsets));
        }
    }
}
