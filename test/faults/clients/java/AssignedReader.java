import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.stream.Collectors;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Consumes all partitions of a topic from the beginning with manual assignment, and prints
 * operation lines (../../checker/operation-log.ts) until stdin closes.
 *
 * Usage: java AssignedReader.java BOOTSTRAP TOPIC CLIENT [CONFIG=VALUE]...
 */
class AssignedReader {
    public static void main(String[] args) throws Exception {
        var configs = new HashMap<String, Object>(Map.of("bootstrap.servers", args[0], "client.id", args[2]));
        for (int index = 3; index < args.length; index++) {
            String[] config = args[index].split("=", 2);
            configs.put(config[0], config[1]);
        }
        var pollThread = new Thread(() -> read(configs, args[1], args[2]));
        pollThread.setDaemon(true);
        pollThread.setUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            System.exit(1);
        });
        pollThread.start();
        System.in.readAllBytes();
    }

    private static void read(Map<String, Object> configs, String topic, String client) {
        var deserializer = new StringDeserializer();
        try (var consumer = new KafkaConsumer<>(configs, deserializer, deserializer)) {
            List<TopicPartition> partitions = consumer.partitionsFor(topic).stream()
                .map(item -> new TopicPartition(topic, item.partition()))
                .toList();
            consumer.assign(partitions);
            consumer.seekToBeginning(partitions);
            String partitionIds = partitions.stream().map(item -> "" + item.partition()).collect(Collectors.joining(","));
            System.out.printf("{\"kind\":\"assign\",\"client\":\"%s\",\"partitions\":[%s],\"atMs\":%d}%n",
                client, partitionIds, System.currentTimeMillis());
            while (true) {
                var records = consumer.poll(Duration.ofMillis(100));
                for (TopicPartition partition : records.partitions()) {
                    print(client, partition, records.records(partition), highWatermark(consumer, partition));
                }
            }
        }
    }

    /** The JSON field for the high watermark of the latest fetch response, or empty if unknown. */
    private static String highWatermark(KafkaConsumer<?, ?> consumer, TopicPartition partition) {
        OptionalLong lag = consumer.currentLag(partition);
        if (lag.isEmpty()) return "";
        return "\"highWatermark\":" + (consumer.position(partition) + lag.getAsLong()) + ",";
    }

    private static void print(
        String client, TopicPartition partition, List<ConsumerRecord<String, String>> records, String highWatermark) {
        String entries = records.stream()
            .map(item -> "[" + item.offset() + ",\"" + item.value() + "\"]")
            .collect(Collectors.joining(","));
        System.out.printf("{\"kind\":\"poll\",\"client\":\"%s\",\"partition\":%d,\"endMs\":%d,%s\"records\":[%s]}%n",
            client, partition.partition(), System.currentTimeMillis(), highWatermark, entries);
    }
}
