import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.ProducerFencedException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The workload of transactions.test.ts. Usage: Workload BOOTSTRAP NAME */
public class Workload {
  private static Map<String, Object> config;
  private static List<TopicPartition> partitions;
  private static KafkaConsumer<String, String> consumer;

  public static void main(String[] args) {
    config = Map.of("bootstrap.servers", args[0], "transactional.id", args[1], "group.id", args[1],
        "isolation.level", "read_committed", "enable.auto.commit", false);
    partitions = IntStream.range(0, 3).mapToObj(i -> new TopicPartition(args[1], i)).toList();
    consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());

    var producer = newProducer();
    write(producer, "first", 1);
    producer.commitTransaction();
    write(producer, "aborted", 2);
    producer.abortTransaction();
    write(producer, "zombie", 3);
    var successor = newProducer();
    try {
      producer.commitTransaction();
    } catch (ProducerFencedException e) {
      System.out.println("fenced");
    }
    consumer.assign(partitions);
    System.out.println("offset " + consumer.position(partitions.get(0)));
    write(successor, "last", 4);
    successor.commitTransaction();

    consumer.seekToBeginning(partitions);
    for (int finished = 0; finished < partitions.size(); ) {
      for (var record : consumer.poll(Duration.ofSeconds(1))) {
        System.out.println(record.value());
        if (record.value().equals("last")) finished++;
      }
    }
  }

  private static KafkaProducer<String, String> newProducer() {
    var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
    producer.initTransactions();
    return producer;
  }

  private static void write(KafkaProducer<String, String> producer, String value, long offset) {
    producer.beginTransaction();
    for (var target : partitions) {
      producer.send(new ProducerRecord<>(target.topic(), target.partition(), null, value));
    }
    producer.flush();
    var offsets = Map.of(partitions.get(0), new OffsetAndMetadata(offset));
    producer.sendOffsetsToTransaction(offsets, consumer.groupMetadata());
  }
}
