import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * A group member that consumes, commits and prints operation lines
 * (../../checker/operation-log.ts). It leaves the group when stdin closes.
 *
 * Usage: java GroupMember.java BOOTSTRAP TOPIC CLIENT GROUP SESSION-MS classic|consumer
 */
class GroupMember {
    private static final Duration COMMIT_TIMEOUT = Duration.ofSeconds(5);
    private static volatile boolean isStopping;

    private final String topic;
    private final String identityFields;
    private final KafkaConsumer<String, String> consumer;

    public static void main(String[] args) throws Exception {
        var member = new GroupMember(args);
        var pollThread = new Thread(member::read);
        // Exit on any failure, so that the member is replaced. With group.protocol=consumer, poll()
        // of 4.3.1 throws IllegalStateException if the background thread invalidates a position
        // while FetchCollector is advancing it.
        pollThread.setUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            System.exit(1);
        });
        pollThread.start();
        System.in.readAllBytes();
        isStopping = true;
        pollThread.join();
    }

    private GroupMember(String[] args) {
        topic = args[1];
        identityFields = "\"client\":\"" + args[2] + "\",\"group\":\"" + args[3] + "\"";
        Map<String, Object> configs = new HashMap<>(Map.of(
            "bootstrap.servers", args[0], "client.id", args[2], "group.id", args[3], "group.protocol", args[5],
            "enable.auto.commit", false, "auto.offset.reset", "earliest"));
        if (args[5].equals("classic")) {
            // kafkajs covers eager rebalancing, so this client covers cooperative rebalancing.
            configs.put("partition.assignment.strategy", "org.apache.kafka.clients.consumer.CooperativeStickyAssignor");
            configs.put("session.timeout.ms", args[4]);
            configs.put("heartbeat.interval.ms", 500);
        }
        var deserializer = new StringDeserializer();
        consumer = new KafkaConsumer<>(configs, deserializer, deserializer);
    }

    private void read() {
        try (consumer) {
            consumer.subscribe(List.of(topic), new Listener());
            while (!isStopping) {
                var records = consumer.poll(Duration.ofMillis(100));
                for (TopicPartition partition : records.partitions()) {
                    emitPoll(partition, records.records(partition));
                    commit(partition, records.nextOffsets().get(partition));
                }
            }
        }
    }

    private void emitPoll(TopicPartition partition, List<ConsumerRecord<String, String>> records) {
        String entries = records.stream()
            .map(item -> "[" + item.offset() + ",\"" + item.value() + "\"]")
            .collect(Collectors.joining(","));
        emit("poll", "\"partition\":%d,\"endMs\":%d,\"records\":[%s]", partition.partition(), System.currentTimeMillis(), entries);
    }

    /** After a failure, a later commit covers the records or the next owner rereads them. */
    private void commit(TopicPartition partition, OffsetAndMetadata next) {
        long beginMs = System.currentTimeMillis();
        int number = partition.partition();
        emit("commit", "\"partition\":%d,\"offset\":%d,\"atMs\":%d", number, next.offset(), beginMs);
        try {
            consumer.commitSync(Map.of(partition, next), COMMIT_TIMEOUT);
            emit("committed", "\"partition\":%d,\"offset\":%d,\"beginMs\":%d,\"endMs\":%d",
                number, next.offset(), beginMs, System.currentTimeMillis());
        } catch (KafkaException error) {
            System.err.println(error);
        }
    }

    private void emit(String kind, String format, Object... values) {
        System.out.println("{\"kind\":\"" + kind + "\"," + identityFields + "," + String.format(format, values) + "}");
        System.out.flush();
    }

    /** Reports the assignment after every change. */
    private class Listener implements ConsumerRebalanceListener {
        @Override
        public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
            emitAssignment(Set.of());
        }

        @Override
        public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
            emitAssignment(partitions);
        }

        private void emitAssignment(Collection<TopicPartition> revoked) {
            var remaining = new HashSet<>(consumer.assignment());
            remaining.removeAll(revoked);
            String partitionIds = remaining.stream().map(item -> "" + item.partition()).collect(Collectors.joining(","));
            emit("assign", "\"partitions\":[%s],\"atMs\":%d", partitionIds, System.currentTimeMillis());
        }
    }
}
