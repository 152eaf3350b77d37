import java.io.FileReader;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Map;
import java.util.Properties;

public class Login {
  /** Adds the client properties in the file that the system property "login" names, if any. */
  static Properties with(Map<?, ?> config) {
    var properties = new Properties();
    var file = System.getProperty("login");
    if (file != null) {
      try (var reader = new FileReader(file)) {
        properties.load(reader);
      } catch (IOException error) {
        throw new UncheckedIOException(error);
      }
    }
    properties.putAll(config);
    return properties;
  }
}
