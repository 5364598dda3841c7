// Runs Apache Kafka's command-line classes one after the other in one virtual
// machine, since starting one costs more than most of them do.
//
// A line of standard input holds a folder, a class and its arguments, each in
// base64. The tool's output goes to the files stdout and stderr in that folder, and
// the answer is a line with its exit code. Output of a thread that outlives its
// tool goes to standard error.
import java.io.BufferedOutputStream;
import java.io.BufferedReader;
import java.io.FileOutputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Base64;
import org.apache.kafka.common.utils.internals.Exit;

public class Tools {
    static class Ended extends RuntimeException {
        Ended() {
            super("ended", null, false, false);
        }
    }

    static Integer code;

    static void end(int status) {
        if (code == null) {
            code = status;
        }
        throw new Ended();
    }

    static int run(String[] words) throws Exception {
        String[] plain = new String[words.length];
        for (int i = 0; i < words.length; i++) {
            plain[i] = new String(Base64.getDecoder().decode(words[i].substring(1)), StandardCharsets.UTF_8);
        }
        String[] args = Arrays.copyOfRange(plain, 2, plain.length);
        PrintStream out = new PrintStream(new BufferedOutputStream(new FileOutputStream(plain[0] + "/stdout")));
        PrintStream err = new PrintStream(new BufferedOutputStream(new FileOutputStream(plain[0] + "/stderr")));
        PrintStream realErr = System.err;
        code = null;
        System.setOut(out);
        System.setErr(err);
        try {
            Class.forName(plain[1]).getMethod("main", String[].class).invoke(null, (Object) args);
        } catch (InvocationTargetException e) {
            if (!(e.getCause() instanceof Ended)) {
                e.getCause().printStackTrace();
                code = code == null ? 1 : code;
            }
        } finally {
            out.close();
            err.close();
            System.setOut(realErr);
            System.setErr(realErr);
        }
        return code == null ? 0 : code;
    }

    public static void main(String[] none) throws Exception {
        Exit.setExitProcedure((status, message) -> end(status));
        Exit.setHaltProcedure((status, message) -> end(status));
        Exit.setShutdownHookAdder((name, hook) -> { }); // a hook would keep its client in memory
        PrintStream answers = System.out;
        System.setOut(System.err);
        org.slf4j.LoggerFactory.getLogger(Tools.class); // reads the configuration of the log
        answers.println("ready");
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            answers.println(run(line.split(" ")));
            answers.flush();
        }
        Runtime.getRuntime().halt(0);
    }
}
