import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;

/**
 * Repartitions numbers by their last digit and emits "NUMBER COUNT" for each, exactly once.
 * Arguments: bootstrap servers, application id, input topic, output topic, state directory.
 */
public class RunningCount {
  public static void main(String[] args) {
    var config = new Properties();
    config.put("bootstrap.servers", args[0]);
    config.put("application.id", args[1]);
    config.put("state.dir", args[4]);
    config.put("processing.guarantee", "exactly_once_v2");
    config.put("replication.factor", 3);
    config.put("default.key.serde", Serdes.StringSerde.class);
    config.put("default.value.serde", Serdes.StringSerde.class);
    config.put("statestore.cache.max.bytes", 0);
    config.put("commit.interval.ms", 300);
    config.put("repartition.purge.interval.ms", 2_000);
    // A static member rejoins without waiting for the session of its predecessor to expire.
    config.put("main.consumer.group.instance.id", "only");

    var builder = new StreamsBuilder();
    builder.<String, String>stream(args[2])
        .groupBy((key, number) -> number.substring(number.length() - 1))
        .aggregate(
            () -> "- 0",
            (digit, number, last) -> number + " " + (Long.parseLong(last.split(" ")[1]) + 1))
        .toStream()
        .to(args[3]);

    var streams = new KafkaStreams(builder.build(), config);
    streams.setUncaughtExceptionHandler(
        error -> {
          error.printStackTrace();
          Runtime.getRuntime().halt(1);
          return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
        });
    streams.start();
  }
}
