// Apache Kafka's clients, driven line by line. clients_test.go lists the commands.
//
// usage: Driver BOOTSTRAP NAME
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class Driver {
    static String bootstrap, name;
    static KafkaProducer<String, String> producer;
    static KafkaConsumer<String, String> consumer;
    static final List<Future<?>> sent = new ArrayList<>();

    static void init() {
        if (producer != null) {
            producer.close(Duration.ZERO);
        }
        producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", bootstrap, "transactional.id", name),
            new StringSerializer(), new StringSerializer());
        producer.initTransactions();
    }

    static void begin() {
        sent.clear();
        producer.beginTransaction();
    }

    static void send(int partition, List<String> values) {
        for (String value : values) {
            sent.add(producer.send(new ProducerRecord<>(name, partition, null, value)));
        }
    }

    static void flush() throws Exception {
        for (Future<?> future : sent) {
            future.get();
        }
    }

    static void write(String value, long offset) throws Exception {
        begin();
        for (int partition = 0; partition < 3; partition++) {
            sent.add(producer.send(new ProducerRecord<>(name, partition, null, value)));
        }
        producer.sendOffsetsToTransaction(Map.of(new TopicPartition("input", 0), new OffsetAndMetadata(offset)), consumer.groupMetadata());
        flush();
    }

    static void read(int partition, long end, StringBuilder answer) {
        TopicPartition tp = new TopicPartition(name, partition);
        consumer.assign(List.of(tp));
        consumer.seek(tp, 0);
        while (consumer.position(tp) < end) {
            consumer.poll(Duration.ofMillis(100)).forEach(r -> answer.append(' ').append(r.value()));
        }
    }

    public static void main(String[] args) throws Exception {
        bootstrap = args[0];
        name = args[1];
        consumer = new KafkaConsumer<>(
            Map.<String, Object>of("bootstrap.servers", bootstrap, "group.id", name, "enable.auto.commit", false, "isolation.level", "read_committed"),
            new StringDeserializer(), new StringDeserializer());
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = in.readLine()) != null; ) {
            String[] words = line.split(" ");
            StringBuilder answer = new StringBuilder("ok");
            try {
                switch (words[0]) {
                    case "init" -> init();
                    case "begin" -> begin();
                    case "send" -> send(Integer.parseInt(words[1]), List.of(words).subList(2, words.length));
                    case "flush" -> flush();
                    case "write" -> write(words[1], Long.parseLong(words[2]));
                    case "commit" -> producer.commitTransaction();
                    case "abort" -> producer.abortTransaction();
                    case "read" -> read(Integer.parseInt(words[1]), Long.parseLong(words[2]), answer);
                    default -> throw new IllegalArgumentException(line);
                }
                System.out.println(answer);
            } catch (Exception e) {
                System.out.println((e + ", caused by " + e.getCause()).replace('\n', ' '));
            }
        }
    }
}
