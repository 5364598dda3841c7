// Copies the topic "orders" to "copies" exactly once, with one thread of Kafka Streams on its defaults.
//
// usage: Copier ADDRESS STATE_DIRECTORY
//
// For each line of standard input, it prints the thread's commits and the nanoseconds that they took, both since
// its start.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Produced;

public class Copier {
    static double sum(KafkaStreams streams, String group, String name) {
        return streams.metrics().values().stream()
            .filter(m -> m.metricName().group().equals(group) && m.metricName().name().equals(name))
            .mapToDouble(m -> (Double) m.metricValue())
            .sum();
    }

    public static void main(String[] args) throws Exception {
        Properties settings = new Properties();
        settings.put("application.id", "copier");
        settings.put("bootstrap.servers", args[0]);
        settings.put("state.dir", args[1]);
        settings.put("processing.guarantee", "exactly_once_v2");
        StreamsBuilder builder = new StreamsBuilder();
        builder.stream("orders", Consumed.with(Serdes.ByteArray(), Serdes.ByteArray()))
            .to("copies", Produced.with(Serdes.ByteArray(), Serdes.ByteArray()));
        KafkaStreams streams = new KafkaStreams(builder.build(), settings);
        streams.start();
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        while (input.readLine() != null) {
            double waited = sum(streams, "producer-metrics", "flush-time-ns-total")
                + sum(streams, "producer-metrics", "txn-send-offsets-time-ns-total")
                + sum(streams, "producer-metrics", "txn-commit-time-ns-total");
            System.out.printf("%.0f %.0f%n", sum(streams, "stream-thread-metrics", "commit-total"), waited);
            System.out.flush();
        }
        Runtime.getRuntime().halt(0);
    }
}
