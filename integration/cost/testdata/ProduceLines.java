import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Sends each line of standard input with the default settings. A tab ends a key. Arguments: brokers, topic, client id. */
public class ProduceLines {
    public static void main(String[] args) throws Exception {
        Map<String, Object> config = Map.of("bootstrap.servers", args[0], "client.id", args[2]);
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> {
                int tab = line.indexOf('\t');
                producer.send(new ProducerRecord<>(args[1], tab < 0 ? null : line.substring(0, tab), line.substring(tab + 1)));
            });
        }
    }
}
