// Idempotent producers of Apache Kafka's client. retriers_test.go describes the lines.
//
// usage: Retrier BOOTSTRAP TOPIC...
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

public class Retrier {
    public static void main(String[] args) throws Exception {
        Map<String, KafkaProducer<String, String>> producers = new HashMap<>();
        for (String topic : List.of(args).subList(1, args.length)) {
            producers.put(topic, new KafkaProducer<>(
                Map.<String, Object>of("bootstrap.servers", args[0], "compression.type", topic.split("_")[1]),
                new StringSerializer(), new StringSerializer()));
        }
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = in.readLine()) != null; ) {
            List<Future<?>> sent = new ArrayList<>();
            for (String topic : producers.keySet()) {
                for (String value : line.split(" ")) {
                    ProducerRecord<String, String> record = new ProducerRecord<>(topic, value, value);
                    record.headers().add("h", value.getBytes());
                    sent.add(producers.get(topic).send(record));
                }
            }
            try {
                for (Future<?> future : sent) {
                    future.get();
                }
                System.out.println("ok");
            } catch (Exception e) {
                System.out.println(e.toString().replace('\n', ' '));
            }
        }
    }
}
