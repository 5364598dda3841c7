import java.io.BufferedReader;
import java.io.InputStreamReader;
import org.apache.avro.AvroRuntimeException;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

/** Reads lines with a reader's schema, a tab and a writer's schema. Prints one verdict for each. */
public class AvroVerdicts {
    public static void main(String[] args) {
        new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> System.out.println(verdict(line.split("\t"))));
    }

    static String verdict(String[] pair) {
        Schema reader, writer;
        try {
            reader = new Schema.Parser().setValidateDefaults(false).parse(pair[0]);
            writer = new Schema.Parser().setValidateDefaults(false).parse(pair[1]);
        } catch (RuntimeException e) {
            return "INVALID";
        }
        try {
            return SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getType().name();
        } catch (AvroRuntimeException e) {
            return "AMBIGUOUS"; // a field's aliases match several fields
        }
    }
}
