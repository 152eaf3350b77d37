import java.io.BufferedReader;
import java.io.InputStreamReader;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;
import org.apache.avro.SchemaNormalization;

/** For each line "writer TAB reader", prints the verdict and the reader's canonical forms. */
public class AvroOracle {
  public static void main(String[] args) {
    new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> {
      String[] pair = line.split("\t");
      Schema writer = new Schema.Parser().parse(pair[0]);
      Schema reader = new Schema.Parser().parse(pair[1]);
      System.out.println(String.join("\t",
          SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getType().name(),
          reader.toString(),
          SchemaNormalization.toParsingForm(reader),
          Long.toString(SchemaNormalization.parsingFingerprint64(reader))));
    });
  }
}
