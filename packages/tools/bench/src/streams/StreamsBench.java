import java.time.Duration;
import java.util.Properties;
import java.util.concurrent.CountDownLatch;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.TimeWindows;

/** The counterpart of main.ts, with the same commit interval, cache size and batch size. */
public class StreamsBench {
  private static long seen;

  public static void main(String[] args) throws Exception {
    String input = args[5], table = args[6], output = args[7];
    long warmUpRecords = Long.parseLong(args[8]), totalRecords = Long.parseLong(args[9]);
    var finished = new CountDownLatch(1);
    var builder = new StreamsBuilder();
    var strings = Consumed.with(Serdes.String(), Serdes.String());
    var stream = builder.stream(input, strings).peek((key, value) -> {
      if (++seen == warmUpRecords) System.out.println("warm");
      if (seen == totalRecords) finished.countDown();
    });
    var minutes = TimeWindows.ofSizeWithNoGrace(Duration.ofMinutes(1));
    switch (args[0]) {
      case "filter" -> stream.filter((key, value) -> value.charAt(0) % 2 == 0).to(output);
      case "count" -> stream.groupByKey().count().toStream().to(output);
      case "windowed-count" -> stream.groupByKey().windowedBy(minutes).count().toStream().to(output);
      case "join" -> stream.join(builder.table(table, strings), (a, b) -> a + b).to(output);
    }

    boolean isExactlyOnce = args[4].equals("exactly_once");
    var config = new Properties();
    config.put("bootstrap.servers", args[1]);
    config.put("application.id", args[2]);
    config.put("state.dir", args[3]);
    config.put("processing.guarantee", isExactlyOnce ? "exactly_once_v2" : "at_least_once");
    config.put("commit.interval.ms", isExactlyOnce ? 100 : 1000);
    config.put("statestore.cache.max.bytes", 32 << 20);
    config.put("producer.batch.size", 256 << 10);
    config.put("default.key.serde", Serdes.StringSerde.class);
    config.put("default.value.serde", Serdes.StringSerde.class);
    try (var streams = new KafkaStreams(builder.build(), config)) {
      streams.setStateListener((state, previous) -> {
        if (state == KafkaStreams.State.ERROR) Runtime.getRuntime().halt(1);
      });
      streams.start();
      finished.await();
    }
    System.out.println("done");
    System.in.read();
  }
}
