import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StoreQueryParameters;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.QueryableStoreTypes;

/**
 * A transactional producer, consumer groups and a Kafka Streams application, which print what they
 * do (see estate.ts). Any failure ends the process.
 *
 * Arguments: BOOTSTRAP STATE-DIRECTORY FIRST-ORDER [GROUP:PROTOCOL:LIMIT]...
 * Commands on stdin: "drain" stops the producer, and "state" prints the store. The end of stdin
 * stops everything.
 */
public class Applications {
  private static final int ORDERS_PER_TRANSACTION = 7;
  private static volatile boolean isProducing = true;
  private static volatile boolean isConsuming = true;

  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
    var producer = new Thread(() -> produce(args[0], Long.parseLong(args[2])));
    var consumers = new ArrayList<Thread>();
    for (var member : List.of(args).subList(3, args.length)) {
      var parts = member.split(":");
      consumers.add(new Thread(() -> consume(args[0], parts[0], parts[1], Long.parseLong(parts[2]))));
    }
    var streams = totals(args[0], args[1]);
    streams.start();
    producer.start();
    consumers.forEach(Thread::start);

    var commands = new BufferedReader(new InputStreamReader(System.in));
    for (String command; (command = commands.readLine()) != null; ) {
      if (command.equals("state")) {
        printState(streams);
      } else {
        isProducing = false;
        producer.join();
      }
      System.out.println("done " + command);
    }
    // The producer stops last, so that the readers leave work for the next cluster.
    isConsuming = false;
    streams.close();
    for (var consumer : consumers) consumer.join();
    isProducing = false;
    producer.join();
    System.out.println("done stop");
  }

  /** Writes orders, and updates or deletes accounts. Aborts every third transaction. */
  private static void produce(String bootstrap, long order) {
    Map<String, Object> config =
        Map.of("bootstrap.servers", bootstrap, "transactional.id", "shop", "compression.type", "lz4");
    try (var producer = new KafkaProducer<>(Login.with(config), new StringSerializer(), new StringSerializer())) {
      producer.initTransactions();
      for (int round = 1; isProducing; round++) {
        var lines = new ArrayList<String>();
        producer.beginTransaction();
        for (int i = 0; i < ORDERS_PER_TRANSACTION; i++, order++) {
          // The accounts in use change over time, so that later writes do not hide a lost one.
          var account = "a" + (order / 100 + order % 5) % 1000;
          var balance = order % 11 == 0 ? null : "" + order;
          producer.send(new ProducerRecord<>("orders", (int) (order % 3), "o" + order, "" + order));
          producer.send(new ProducerRecord<>("accounts", account, balance));
          lines.add("committed " + order + " " + account + " " + balance);
        }
        // An abort would discard the records that have not been sent.
        producer.flush();
        if (round % 3 == 0) {
          producer.abortTransaction();
        } else {
          producer.commitTransaction();
          lines.forEach(System.out::println);
        }
        LockSupport.parkNanos(Duration.ofMillis(100).toNanos());
      }
    }
  }

  /** Processes the orders below `limit`, and commits its position. */
  private static void consume(String bootstrap, String group, String protocol, long limit) {
    Map<String, Object> config = Map.of(
        "bootstrap.servers", bootstrap, "group.id", group, "group.protocol", protocol,
        "isolation.level", "read_committed", "auto.offset.reset", "earliest", "enable.auto.commit", false);
    try (var consumer = new KafkaConsumer<>(Login.with(config), new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of("orders"));
      while (isConsuming) {
        var records = consumer.poll(Duration.ofMillis(200));
        for (var partition : records.partitions()) {
          for (var record : records.records(partition)) {
            if (Long.parseLong(record.value()) >= limit) {
              consumer.seek(partition, record.offset());
              consumer.pause(List.of(partition));
              break;
            }
            System.out.println("processed " + group + " " + record.value());
          }
        }
        if (!records.isEmpty()) consumer.commitSync();
      }
    }
  }

  /** Regroups the orders by their last digit, and emits "ORDER COUNT SUM" for each. */
  private static KafkaStreams totals(String bootstrap, String stateDirectory) {
    var config = new Properties();
    config.put("bootstrap.servers", bootstrap);
    config.put("application.id", "totals");
    config.put("state.dir", stateDirectory);
    config.put("processing.guarantee", "exactly_once_v2");
    config.put("default.key.serde", Serdes.StringSerde.class);
    config.put("default.value.serde", Serdes.StringSerde.class);
    config.put("statestore.cache.max.bytes", 0);
    config.put("commit.interval.ms", 300);
    config.put("repartition.purge.interval.ms", 2_000);
    config.put("transaction.timeout.ms", 60_000);

    var builder = new StreamsBuilder();
    builder.<String, String>stream("orders")
        .groupBy((key, order) -> order.substring(order.length() - 1))
        .aggregate(() -> "0 0 0", (digit, order, total) -> add(order, total), Materialized.as("sums"))
        .toStream()
        .to("order-totals");
    var streams = new KafkaStreams(builder.build(), Login.with(config));
    streams.setUncaughtExceptionHandler(error -> {
      fail(error);
      return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
    });
    return streams;
  }

  private static String add(String order, String total) {
    var parts = total.split(" ");
    return order + " " + (Long.parseLong(parts[1]) + 1) + " " + (Long.parseLong(parts[2]) + Long.parseLong(order));
  }

  private static void printState(KafkaStreams streams) {
    var store = streams.store(StoreQueryParameters.fromNameAndType("sums", QueryableStoreTypes.keyValueStore()));
    try (var entries = store.all()) {
      entries.forEachRemaining(entry -> System.out.println("state " + entry.key + " " + entry.value));
    }
  }

  private static void fail(Throwable error) {
    error.printStackTrace();
    Runtime.getRuntime().halt(1);
  }
}
