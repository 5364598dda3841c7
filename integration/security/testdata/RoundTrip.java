import java.io.FileInputStream;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes a record, reads it in a group and prints it. Arguments: pairs of a topic and a properties file. */
public class RoundTrip {
    public static void main(String[] args) throws Exception {
        for (int i = 0; i < args.length; i += 2) {
            String topic = args[i];
            Properties p = new Properties();
            p.load(new FileInputStream(args[i + 1]));
            try (var producer = new KafkaProducer<>(p, new StringSerializer(), new StringSerializer())) {
                producer.send(new ProducerRecord<>(topic, "to " + topic)).get();
            }
            p.put("group.id", topic);
            p.put("auto.offset.reset", "earliest");
            p.put("fetch.max.wait.ms", "50");
            try (var consumer = new KafkaConsumer<>(p, new StringDeserializer(), new StringDeserializer())) {
                consumer.subscribe(List.of(topic));
                System.out.println(consumer.poll(Duration.ofSeconds(90)).iterator().next().value());
            }
        }
    }
}
