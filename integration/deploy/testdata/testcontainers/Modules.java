import java.util.function.Supplier;
import org.testcontainers.containers.GenericContainer;
import org.testcontainers.containers.Network;
import org.testcontainers.kafka.ConfluentKafkaContainer;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

/** Starts each Kafka module of Testcontainers for Java, and gives the container to the script "check". */
public class Modules {
    public static void main(String[] args) throws Exception {
        // MANUAL
        check("manual", kafka, bootstrap);

        var confluent = image.asCompatibleSubstituteFor("confluentinc/cp-kafka");
        var current = new ConfluentKafkaContainer(confluent);
        run("confluent", current, current::getBootstrapServers);
        var zookeeper = new org.testcontainers.containers.KafkaContainer(confluent);
        run("zookeeper", zookeeper, zookeeper::getBootstrapServers);
        var kraft = new org.testcontainers.containers.KafkaContainer(confluent).withKraft();
        run("kraft", kraft, kraft::getBootstrapServers);

        var network = Network.newNetwork();
        var shared = new KafkaContainer(image.asCompatibleSubstituteFor("apache/kafka")).withNetwork(network).withListener("kafka:19092");
        shared.start();
        command("docker", "run", "--rm", "--network", network.getId(), kafka.getDockerImageName(),
            "strandline", "topic", "create", "from-a-neighbour", "-b", "kafka:19092");
        check("network", shared, shared.getBootstrapServers());
    }

    static void run(String name, GenericContainer<?> container, Supplier<String> bootstrap) throws Exception {
        container.start();
        check(name, container, bootstrap.get());
    }

    static void check(String name, GenericContainer<?> container, String bootstrap) throws Exception {
        command("check", name, container.getContainerId(), bootstrap);
        container.stop();
    }

    static void command(String... words) throws Exception {
        if (new ProcessBuilder(words).inheritIO().start().waitFor() != 0) {
            throw new AssertionError(String.join(" ", words));
        }
    }
}
