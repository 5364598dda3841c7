import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.errors.TopicAuthorizationException;
import org.apache.kafka.common.errors.WakeupException;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Runs workers of a share group on their defaults, which print each record's value. At the first input, all stop
 * together. Arguments: address, group, number of workers, topics.
 */
public class Workers {
    public static void main(String[] args) throws Exception {
        Map<String, Object> config = Map.of("bootstrap.servers", args[0], "group.id", args[1]);
        var workers = new HashMap<KafkaShareConsumer<String, String>, Thread>();
        for (int i = 0; i < Integer.parseInt(args[2]); i++) {
            var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer());
            consumer.subscribe(List.of(args).subList(3, args.length));
            workers.put(consumer, new Thread(() -> work(consumer)));
        }
        workers.values().forEach(Thread::start);
        System.in.read();
        workers.keySet().forEach(KafkaShareConsumer::wakeup);
        for (var thread : workers.values()) {
            thread.join();
        }
    }

    static void work(KafkaShareConsumer<String, String> consumer) {
        try (consumer) {
            while (true) {
                try {
                    for (var record : consumer.poll(Duration.ofSeconds(1))) {
                        System.out.println(record.value());
                    }
                } catch (TopicAuthorizationException e) {
                    System.out.println("denied");
                    Thread.sleep(200);
                }
            }
        } catch (WakeupException | InterruptedException stopped) {
            // The consumer is closed.
        }
    }
}
