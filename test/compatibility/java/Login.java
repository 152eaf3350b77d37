import java.io.FileReader;
import java.util.Properties;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes records with each of the given properties files, across one re-authentication. */
public class Login {
  public static void main(String[] files) throws Exception {
    for (String file : files) {
      Properties config = new Properties();
      config.load(new FileReader(file));
      boolean reauthenticates = config.containsKey("test.reauthenticate");
      try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
        do {
          producer.send(new ProducerRecord<>("java", "value")).get();
        } while (reauthenticates && reauthentications(producer) == 0);
        System.out.println("ok");
      } catch (Exception error) {
        System.out.println((error.getCause() == null ? error : error.getCause()).getClass().getSimpleName());
      }
    }
  }

  static double reauthentications(KafkaProducer<?, ?> producer) {
    return producer.metrics().values().stream()
        .filter(metric -> metric.metricName().name().equals("successful-reauthentication-total"))
        .mapToDouble(metric -> (double) metric.metricValue())
        .sum();
  }
}
