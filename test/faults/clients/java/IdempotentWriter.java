import java.io.IOException;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.Semaphore;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Produces numbered records to every partition with several requests in flight, and prints every
 * result as an operation line (../../checker/operation-log.ts) until stdin closes.
 *
 * Usage: java IdempotentWriter.java BOOTSTRAP TOPIC CLIENT RECORDS-PER-SECOND KEY-BYTES
 * [CONFIG=VALUE]...
 */
class IdempotentWriter {
    private static final int MAX_IN_FLIGHT_RECORDS = 2_000;
    private static volatile boolean isStopping;

    public static void main(String[] args) throws Exception {
        var input = new Thread(IdempotentWriter::awaitEndOfInput);
        input.setDaemon(true);
        input.start();
        String client = args[2];
        String key = "k".repeat(Integer.parseInt(args[4]));
        var configs = new HashMap<String, Object>(Map.of("bootstrap.servers", args[0], "client.id", client));
        for (int index = 5; index < args.length; index++) {
            String[] config = args[index].split("=", 2);
            configs.put(config[0], config[1]);
        }
        var serializer = new StringSerializer();
        var permits = new Semaphore(MAX_IN_FLIGHT_RECORDS);
        try (var producer = new KafkaProducer<>(configs, serializer, serializer)) {
            int partitions = producer.partitionsFor(args[1]).size();
            long intervalNs = 1_000_000_000L * partitions / Integer.parseInt(args[3]);
            long nextNs = System.nanoTime();
            for (int number = 0; !isStopping; number++) {
                for (int partition = 0; partition < partitions; partition++) {
                    permits.acquire();
                    send(producer, new ProducerRecord<>(args[1], partition, key, client + ":" + number), number, permits);
                }
                nextNs = Math.max(nextNs + intervalNs, System.nanoTime() - intervalNs);
                Thread.sleep(Math.max(0, (nextNs - System.nanoTime()) / 1_000_000));
            }
        }
    }

    private static void awaitEndOfInput() {
        try {
            System.in.readAllBytes();
        } catch (IOException error) {
            System.err.println(error);
        }
        isStopping = true;
    }

    private static void send(
        KafkaProducer<String, String> producer, ProducerRecord<String, String> record, int number, Semaphore permits) {
        long beginMs = System.currentTimeMillis();
        producer.send(record, (metadata, error) -> {
            permits.release();
            String result = error == null ? "acknowledged\",\"offset\":" + metadata.offset() : "unknown\"";
            System.out.printf("{\"kind\":\"send\",\"client\":\"%s\",\"isIdempotent\":true,\"partition\":%d,\"first\":%d,\"count\":1,"
                + "\"beginMs\":%d,\"endMs\":%d,\"result\":\"%s}%n",
                record.value().split(":")[0], record.partition(), number, beginMs, System.currentTimeMillis(), result);
        });
    }
}
