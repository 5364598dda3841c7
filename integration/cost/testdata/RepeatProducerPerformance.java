import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Locale;
import org.apache.kafka.tools.ProducerPerformance;

/**
 * Runs Kafka's ProducerPerformance once for each line of arguments on standard input, and prints
 * END after each run. All runs share one JVM, so the client compiles its code only once.
 */
public class RepeatProducerPerformance {
    public static void main(String[] args) throws Exception {
        Locale.setDefault(Locale.ROOT);
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            ProducerPerformance.main(line.split(" "));
            System.out.println("END");
        }
    }
}
