import java.io.ByteArrayOutputStream;
import java.io.InputStream;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.util.Arrays;
import java.util.Base64;
import java.util.Scanner;
import org.apache.kafka.common.utils.internals.Exit;

/**
 * Runs Kafka's tools one after another. Each input line has a class and its arguments, separated by
 * NUL. Each output line has the exit status, and the tool's stdout and stderr in Base64.
 */
public class ToolRunner {
  static final ByteArrayOutputStream stdout = new ByteArrayOutputStream();
  static final ByteArrayOutputStream stderr = new ByteArrayOutputStream();
  static String result;

  public static void main(String[] args) throws Exception {
    var commands = new Scanner(System.in);
    var results = System.out;
    System.setIn(InputStream.nullInputStream());
    System.setOut(new PrintStream(stdout, true));
    System.setErr(new PrintStream(stderr, true));
    Exit.setExitProcedure((status, message) -> {
      finish(status);
      throw new Error("The tool has exited");
    });
    try {
      while (commands.hasNextLine()) results.println(run(commands.nextLine().split("\0", -1)));
    } finally {
      // A tool may have left threads behind.
      Runtime.getRuntime().halt(0);
    }
  }

  static String run(String[] command) {
    stdout.reset();
    stderr.reset();
    result = null;
    try {
      Object args = Arrays.copyOfRange(command, 1, command.length);
      Class.forName(command[0]).getMethod("main", String[].class).invoke(null, args);
      finish(0);
    } catch (ReflectiveOperationException error) {
      (error instanceof InvocationTargetException ? error.getCause() : error).printStackTrace();
      finish(1);
    }
    return result;
  }

  /** Only the first exit counts, because a process would have ended there. */
  static void finish(int status) {
    if (result == null) result = status + " " + encode(stdout) + " " + encode(stderr);
  }

  static String encode(ByteArrayOutputStream output) {
    return Base64.getEncoder().encodeToString(output.toByteArray());
  }
}
