import java.io.FileReader;
import java.util.Properties;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes one record to topic t. The arguments are the broker and a properties file. */
public class ProduceOne {
    public static void main(String[] args) throws Exception {
        Properties props = new Properties();
        props.load(new FileReader(args[1]));
        props.put("bootstrap.servers", args[0]);
        try (var producer = new KafkaProducer<>(props, new StringSerializer(), new StringSerializer())) {
            producer.send(new ProducerRecord<>("t", "x")).get();
        }
    }
}
