import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Measures the accepts per second that clusters confirm to Java's share consumer, in alternating
 * runs. The arguments are the clusters' bootstrap addresses. Each run has a new group.
 */
public class ShareConsumerBench {
  static final String TOPIC = "bench-" + UUID.randomUUID();
  static final int PARTITIONS = 6;
  static final int RECORDS = Integer.getInteger("records", 4_000_000);
  static final int WARM_UP_ROUNDS = Integer.getInteger("warmUpRounds", 5);
  static final int ROUNDS = Integer.getInteger("rounds", 3);
  static final int DURATION_MS = Integer.getInteger("durationMs", 8_000);

  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
    var clusters = new ArrayList<>(List.of(args));
    for (var cluster : clusters) populate(cluster);
    for (int round = 1 - WARM_UP_ROUNDS; round <= ROUNDS; round++) {
      var name = round < 1 ? "warm-up" : "round " + round;
      for (int consumers : new int[] {1, 4}) {
        for (var cluster : clusters) {
          double rate = measure(cluster, consumers);
          System.out.printf("%s\t%s\t%d consumers\t%.0f records/s%n", name, cluster, consumers, rate);
        }
      }
      Collections.reverse(clusters);
    }
  }

  static void populate(String cluster) throws Exception {
    Map<String, Object> config = Map.of("bootstrap.servers", cluster);
    try (var admin = Admin.create(config)) {
      admin.createTopics(List.of(new NewTopic(TOPIC, PARTITIONS, (short) 3))).all().get();
    }
    var value = new byte[100];
    var bytes = new ByteArraySerializer();
    try (var producer = new KafkaProducer<>(config, bytes, bytes)) {
      for (int index = 0; index < RECORDS; index++) {
        var record = new ProducerRecord<byte[], byte[]>(TOPIC, index % PARTITIONS, null, value);
        producer.send(record, (metadata, error) -> fail(error));
      }
    }
  }

  /** Starts once every consumer has records, and ends early before a partition can run out. */
  static double measure(String cluster, int consumers) throws Exception {
    var group = createGroup(cluster);
    var accepted = new AtomicLong();
    var stop = new AtomicBoolean();
    var started = new CountDownLatch(consumers);
    var threads = new ArrayList<Thread>();
    for (int index = 0; index < consumers; index++) {
      threads.add(new Thread(() -> consume(cluster, group, accepted, started, stop)));
    }
    threads.forEach(Thread::start);
    if (!started.await(1, TimeUnit.MINUTES)) throw new IllegalStateException("No records arrived");
    long first = accepted.get();
    long startNs = System.nanoTime();
    long endNs = startNs + DURATION_MS * 1_000_000L;
    while (System.nanoTime() < endNs && accepted.get() < RECORDS * 0.6) Thread.sleep(20);
    double rate = (accepted.get() - first) * 1e9 / (System.nanoTime() - startNs);
    stop.set(true);
    for (var thread : threads) thread.join();
    return rate;
  }

  static String createGroup(String cluster) throws Exception {
    var group = "bench-" + UUID.randomUUID();
    var resource = new ConfigResource(ConfigResource.Type.GROUP, group);
    var entry = new ConfigEntry("share.auto.offset.reset", "earliest");
    var change = new AlterConfigOp(entry, AlterConfigOp.OpType.SET);
    try (var admin = Admin.create(Map.<String, Object>of("bootstrap.servers", cluster))) {
      admin.incrementalAlterConfigs(Map.of(resource, List.of(change))).all().get();
    }
    // The config reaches the other brokers asynchronously.
    Thread.sleep(700);
    return group;
  }

  static void consume(
      String cluster, String group, AtomicLong accepted, CountDownLatch started, AtomicBoolean stop) {
    Map<String, Object> config = Map.of("bootstrap.servers", cluster, "group.id", group);
    var bytes = new ByteArrayDeserializer();
    try (var consumer = new KafkaShareConsumer<>(config, bytes, bytes)) {
      consumer.setAcknowledgementCommitCallback(
          (offsets, error) -> {
            if (error != null) System.err.println(cluster + ": " + error);
            else offsets.values().forEach((set) -> accepted.addAndGet(set.size()));
          });
      consumer.subscribe(List.of(TOPIC));
      while (consumer.poll(Duration.ofMillis(100)).isEmpty()) {}
      started.countDown();
      while (!stop.get()) consumer.poll(Duration.ofMillis(100));
    }
  }

  static void fail(Throwable error) {
    if (error == null) return;
    error.printStackTrace();
    Runtime.getRuntime().halt(1);
  }
}
