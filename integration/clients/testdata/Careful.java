// What careful.py does, with Java's clients.
//
// usage: Careful ROLE ADDRESSES TOPIC [KEY=VALUE...]
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class Careful {
    public static void main(String[] args) throws InterruptedException {
        var topic = args[2];
        var settings = new Properties();
        settings.put("bootstrap.servers", args[1]);
        for (var setting : List.of(args).subList(3, args.length)) {
            settings.put(setting.split("=")[0], setting.split("=")[1]);
        }
        var stop = CompletableFuture.runAsync(() -> new Scanner(System.in).hasNextLine());
        if (args[0].equals("producer")) {
            try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
                for (int n = 0; !stop.isDone(); n++) {
                    var value = Integer.toString(n);
                    producer.send(new ProducerRecord<>(topic, value, value),
                        (stored, e) -> System.out.println(e == null ? "written " + value : "refused " + e));
                    Thread.sleep(10);
                }
            }
            return;
        }
        settings.put("group.id", topic);
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (!stop.isDone()) {
                consumer.poll(Duration.ofMillis(500)).forEach(r -> System.out.println("read " + r.value()));
            }
        }
    }
}
