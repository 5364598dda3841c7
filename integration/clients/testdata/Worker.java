import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Does as each record's value says, and prints it with its delivery count. Arguments: address,
 * topic and group, client id, number of deliveries.
 */
public class Worker {
    public static void main(String[] args) {
        Map<String, Object> config = Map.of("bootstrap.servers", args[0], "group.id", args[1], "client.id", args[2],
            "share.acknowledgement.mode", "explicit", "share.acquire.mode", "record_limit", "max.poll.records", 3);
        try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(args[1]));
            boolean renewed = false;
            for (int left = Integer.parseInt(args[3]); left > 0; ) {
                for (var record : consumer.poll(Duration.ofMillis(100))) {
                    if (!renewed) {
                        renewed = true;
                        consumer.acknowledge(record, AcknowledgeType.RENEW);
                        continue;
                    }
                    consumer.acknowledge(record, AcknowledgeType.valueOf(record.value().split(" ")[0].toUpperCase()));
                    System.out.println(record.value() + " #" + record.deliveryCount().get());
                    left--;
                }
                consumer.commitSync().values().forEach(error -> error.ifPresent(System.out::println));
            }
        }
        System.out.println("closed");
    }
}
