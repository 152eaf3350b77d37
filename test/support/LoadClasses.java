import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.tools.TopicCommand;

/** Uses a tool, a producer and both consumers, so that the JVM can archive their classes. */
class LoadClasses {
  public static void main(String[] args) throws Exception {
    var topic = "classes";
    var serializer = new StringSerializer();
    Map<String, Object> servers = Map.of("bootstrap.servers", args[0]);
    try (var producer = new KafkaProducer<>(servers, serializer, serializer)) {
      producer.send(new ProducerRecord<>(topic, "value")).get();
    }
    var deserializer = new StringDeserializer();
    for (var protocol : List.of("classic", "consumer")) {
      Map<String, Object> config = Map.of(
          "bootstrap.servers", args[0],
          "group.id", protocol,
          "group.protocol", protocol,
          "auto.offset.reset", "earliest");
      try (var consumer = new KafkaConsumer<>(config, deserializer, deserializer)) {
        consumer.subscribe(List.of(topic));
        while (consumer.poll(Duration.ofSeconds(1)).isEmpty()) {}
      }
    }
    // Exits the JVM.
    TopicCommand.main("--bootstrap-server", args[0], "--describe", "--topic", topic);
  }
}
