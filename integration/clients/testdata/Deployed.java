// What deployed.py does, with Java's consumer. With a directory for its state, it is a Kafka Streams application.
//
// usage: Deployed ADDRESS GROUP PROTOCOL INSTANCE SESSION TOPICS [STATE_DIRECTORY]
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import java.util.regex.Pattern;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;

public class Deployed {
    static void awaitEndOfInput() {
        try {
            System.in.readAllBytes();
        } catch (java.io.IOException e) {
            System.out.println("failed " + e);
        }
    }

    static void consume(Properties p, String topics) {
        p.put("enable.auto.commit", "false");
        var consumer = new KafkaConsumer<>(p, new StringDeserializer(), new StringDeserializer());
        if (!topics.startsWith("^")) {
            consumer.subscribe(List.of(topics.split(",")));
        } else if (p.get("group.protocol").equals("classic")) {
            consumer.subscribe(Pattern.compile(topics));
        } else {
            consumer.subscribe(new SubscriptionPattern(topics));
        }
        var end = CompletableFuture.runAsync(Deployed::awaitEndOfInput);
        Map<TopicPartition, OffsetAndMetadata> uncommitted = new HashMap<>();
        while (!end.isDone()) {
            for (var r : consumer.poll(Duration.ofMillis(100))) {
                System.out.println("read " + r.value());
                uncommitted.put(new TopicPartition(r.topic(), r.partition()), new OffsetAndMetadata(r.offset() + 1));
            }
            try {
                if (!uncommitted.isEmpty()) {
                    consumer.commitSync(Map.copyOf(uncommitted));
                    uncommitted.clear();
                }
            } catch (KafkaException e) {
                System.out.println("uncommitted " + e);
            }
        }
        consumer.close();
    }

    static void stream(Properties p, String topics, String state) {
        p.put("application.id", p.remove("group.id"));
        p.put("state.dir", state);
        p.put("commit.interval.ms", "200");
        var builder = new StreamsBuilder();
        var strings = Consumed.with(Serdes.String(), Serdes.String());
        var records = topics.startsWith("^") ? builder.stream(Pattern.compile(topics), strings)
            : builder.stream(List.of(topics.split(",")), strings);
        records.foreach((key, value) -> System.out.println("read " + value));
        var streams = new KafkaStreams(builder.build(), p);
        streams.start();
        awaitEndOfInput();
        streams.close();
    }

    public static void main(String[] args) {
        Properties p = new Properties();
        p.put("bootstrap.servers", args[0]);
        p.put("group.id", args[1]);
        p.put("group.protocol", args[2]);
        p.put("auto.offset.reset", "earliest");
        p.put("fetch.max.wait.ms", "100");
        if (!args[3].isEmpty()) {
            p.put("group.instance.id", args[3]);
        }
        if (args[2].equals("classic")) {
            p.put("session.timeout.ms", args[4]);
            p.put("heartbeat.interval.ms", "300");
        }
        if (args.length > 6) {
            stream(p, args[5], args[6]);
        } else {
            consume(p, args[5]);
        }
        Runtime.getRuntime().halt(0);
    }
}
