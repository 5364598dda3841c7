import java.io.FileReader;
import java.util.Properties;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes one record to the topic orders. The argument is a properties file. */
public class ProduceWithIAM {
    public static void main(String[] args) throws Exception {
        Properties props = new Properties();
        props.load(new FileReader(args[0]));
        try (var producer = new KafkaProducer<>(props, new StringSerializer(), new StringSerializer())) {
            producer.send(new ProducerRecord<>("orders", "from Java")).get();
        }
    }
}
