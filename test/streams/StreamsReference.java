import static java.time.Duration.ofMillis;

import java.io.*;
import java.time.Instant;
import java.util.*;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.processor.PunctuationType;
import org.apache.kafka.streams.processor.StateStore;
import org.apache.kafka.streams.processor.api.*;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.processor.internals.ProcessorTopology;
import org.apache.kafka.streams.state.*;

/**
 * Runs the topologies of streams-topologies.ts on Kafka Streams. Each input line is a topology's
 * name, the topics to read, and records as `topic,key,value,timestamp`, separated by semicolons.
 * Each output line has the records as `input index,topic,hex key,hex value,timestamp`.
 */
public class StreamsReference {
  final StreamsBuilder builder = new StreamsBuilder();
  final List<String> words;
  final ValueJoiner<String, String, String> pair = (left, right) -> left + "&" + right;

  StreamsReference(String name) {
    words = List.of(name.split(" "));
  }

  public static void main(String[] args) throws Exception {
    var lines = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = lines.readLine()) != null; ) {
      var fields = line.split(";");
      System.out.println(new StreamsReference(fields[0]).run(fields, args[0]));
    }
  }

  String run(String[] fields, String stateDirectory) throws ReflectiveOperationException {
    define();
    var config = new Properties();
    config.put("application.id", "test");
    config.put("state.dir", stateDirectory);
    config.put("default.key.serde", Serdes.StringSerde.class);
    config.put("default.value.serde", Serdes.StringSerde.class);
    config.put("statestore.cache.max.bytes", has("cached") ? 1 << 20 : 0);
    // By default, results of closed windows are emitted at most once per wall-clock second.
    config.put("__emit.interval.ms.kstreams.outer.join.spurious.results.fix__", 0L);
    config.put("__emit.interval.ms.kstreams.windowed.aggregation__", 0L);
    var output = new StringJoiner(";");
    var text = new StringSerializer();
    var bytes = new ByteArrayDeserializer();
    try (var driver = new TopologyTestDriver(builder.build(), config)) {
      for (int index = 2; index < fields.length; index++) {
        var input = fields[index].split(",");
        if (has("corrected")) resetJoinMinTime(driver);
        driver.createInputTopic(input[0], text, text)
            .pipeInput(nullable(input[1]), nullable(input[2]), Long.parseLong(input[3]));
        for (var topic : fields[1].split(",")) {
          for (var record : driver.createOutputTopic(topic, bytes, bytes).readRecordsToList()) {
            var data = hex(record.key()) + "," + hex(record.value());
            output.add(index - 2 + "," + topic + "," + data + "," + record.timestamp());
          }
        }
      }
    }
    return output.toString();
  }

  /**
   * KStreamKStreamJoin skips its search for closed windows based on `minTime`, which should be the
   * time of the oldest unmatched record but is left at the last one scanned. This disables the skip.
   */
  static void resetJoinMinTime(TopologyTestDriver driver) throws ReflectiveOperationException {
    var topology = (ProcessorTopology) field(driver.getClass(), "processorTopology").get(driver);
    var node = topology.processors().stream()
        .filter(candidate -> candidate.name().startsWith("KSTREAM-OUTER")).findFirst().orElseThrow();
    var join = field(node.getClass(), "processor").get(node);
    var tracker = field(join.getClass().getSuperclass(), "sharedTimeTracker").get(join);
    field(tracker.getClass(), "minTime").setLong(tracker, Long.MIN_VALUE);
  }

  static java.lang.reflect.Field field(Class<?> type, String name) throws NoSuchFieldException {
    var field = type.getDeclaredField(name);
    field.setAccessible(true);
    return field;
  }

  void define() {
    switch (words.get(0)) {
      case "stateless" -> stateless();
      case "processor" -> processor();
      case "aggregation" -> aggregation();
      case "window" -> window();
      case "table" -> table();
      case "stream-stream" -> streamJoin();
      case "stream-table", "stream-global" -> lookupJoin();
      case "table-table", "foreign-key" -> tableJoin();
      default -> throw new IllegalArgumentException("Unknown topology " + words);
    }
  }

  void stateless() {
    var stream = stream("a").merge(stream("b"));
    stream.filter((key, value) -> isEven(value)).mapValues((key, value) -> key + ":" + value).to("out");
    stream.filterNot((key, value) -> isEven(value)).map((key, value) -> KeyValue.pair(value, key)).to("out");
    stream.flatMap((key, value) -> List.of(KeyValue.pair(key, "x"), KeyValue.pair("y", value))).to("out");
    stream.flatMapValues(value -> Arrays.asList(value, "z")).peek((key, value) -> {}).to("out");
    stream.to((key, value, context) -> isEven(value) ? "out" : "other");
    var branches = stream.split(Named.as("is-"))
        .branch((key, value) -> isEven(value), Branched.as("even"))
        .branch((key, value) -> key == null, Branched.as("keyless"))
        .defaultBranch(Branched.as("default"));
    branches.forEach((name, branch) -> branch.mapValues(value -> name).to("out"));
    stream.selectKey((key, value) -> keyOf(value)).repartition().to("other");
  }

  void processor() {
    var supplier = Stores.inMemoryKeyValueStore("latest");
    builder.addStateStore(Stores.keyValueStoreBuilder(supplier, Serdes.String(), Serdes.String()));
    stream("a").process(() -> new Processor<String, String, String, String>() {
      KeyValueStore<String, String> store;

      public void init(ProcessorContext<String, String> context) {
        store = context.getStateStore("latest");
        context.schedule(ofMillis(7), PunctuationType.STREAM_TIME, time -> {
          try (var rows = store.range("k1", "k2")) {
            rows.forEachRemaining(row -> context.forward(new Record<>(row.key, row.value, time)));
          }
        });
      }

      public void process(Record<String, String> record) {
        if (record.key() != null) store.put(record.key(), record.value());
      }
    }, "latest").processValues(() -> new ContextualFixedKeyProcessor<String, String, String>() {
      public void process(FixedKeyRecord<String, String> record) {
        context().forward(record.withValue(record.value() + "@" + context().currentStreamTimeMs()));
      }
    }).to("out");
  }

  void aggregation() {
    var grouped = stream("a").groupByKey();
    if (has("count")) emit(grouped.count(store()));
    else if (has("reduce")) emit(grouped.reduce(StreamsReference::append, store()));
    else if (has("cogroup")) {
      emit(grouped.<String>cogroup((key, value, all) -> append(all, "a" + value))
          .cogroup(stream("b").groupByKey(Grouped.as("b")), (key, value, all) -> append(all, "b" + value))
          .aggregate(() -> "0", store()));
    } else {
      emit(grouped.aggregate(
          () -> "0", (key, value, all) -> value.endsWith("7") ? null : append(all, value), store()));
    }
  }

  void window() {
    var grouped = stream("a").groupByKey(Grouped.with(Serdes.String(), Serdes.String()));
    var emit = has("on-close") ? EmitStrategy.onWindowClose() : EmitStrategy.onWindowUpdate();
    Aggregator<String, String, String> add = (key, value, all) -> append(all, value);
    KTable<Windowed<String>, ?> table;
    if (has("session")) {
      var sessions = grouped.windowedBy(SessionWindows.ofInactivityGapAndGrace(ofMillis(5), grace()))
          .emitStrategy(emit);
      table = has("count") ? sessions.count(store())
          : has("reduce") ? sessions.reduce(StreamsReference::append, store())
          : sessions.aggregate(() -> "0", add, (key, a, b) -> append(a, b), store());
    } else {
      var fixed = TimeWindows.ofSizeAndGrace(ofMillis(10), grace());
      var windows = has("sliding")
          ? grouped.windowedBy(SlidingWindows.ofTimeDifferenceAndGrace(ofMillis(10), grace()))
          : has("unlimited") ? grouped.windowedBy(UnlimitedWindows.of().startOn(Instant.ofEpochMilli(20)))
          : grouped.windowedBy(has("hopping") ? fixed.advanceBy(ofMillis(4)) : fixed);
      windows = windows.emitStrategy(emit);
      table = has("count") ? windows.count(store())
          : has("reduce") ? windows.reduce(StreamsReference::append, store())
          : windows.aggregate(() -> "0", add, store());
    }
    var untilClosed = Suppressed.untilWindowCloses(Suppressed.BufferConfig.unbounded());
    emit(has("suppressed") ? table.suppress(untilClosed) : table);
  }

  void table() {
    var table = has("from-stream") ? stream("a").toTable() : table("a");
    if (has("filter")) table = table.filter((key, value) -> isEven(value));
    if (has("filter-not")) table = table.filterNot((key, value) -> isEven(value), store());
    if (has("map")) table = table.mapValues((key, value) -> isEven(value) ? key + value : null);
    if (has("transform")) {
      table = table.transformValues(() -> new ValueTransformerWithKey<String, String, String>() {
        int calls;

        public void init(org.apache.kafka.streams.processor.ProcessorContext context) {}

        public String transform(String key, String value) {
          return value + "#" + calls++;
        }

        public void close() {}
      });
    }
    if (has("time-limit")) {
      var buffer = Suppressed.BufferConfig.maxRecords(has("bounded") ? 2 : 1000);
      table = table.suppress(Suppressed.untilTimeLimit(ofMillis(10), buffer));
    }
    regroup(table);
  }

  void streamJoin() {
    var window = JoinWindows.ofTimeDifferenceAndGrace(ofMillis(5), grace());
    if (has("asymmetric")) window = window.before(ofMillis(1));
    var joined = StreamJoined.<String, String, String>as("store");
    var left = stream("a");
    var right = has("self") ? left : stream("b");
    (has("inner") ? left.join(right, pair, window, joined)
        : has("left") ? left.leftJoin(right, pair, window, joined)
        : left.outerJoin(right, pair, window, joined)).to("out");
  }

  void lookupJoin() {
    var stream = stream("a");
    if (has("stream-table")) {
      var table = table("b");
      (has("inner") ? stream.join(table, pair) : stream.leftJoin(table, pair)).to("out");
      return;
    }
    GlobalKTable<String, String> table = builder.globalTable("b");
    KeyValueMapper<String, String, String> lookup = (key, value) -> keyOf(value);
    (has("inner") ? stream.join(table, lookup, pair) : stream.leftJoin(table, lookup, pair)).to("out");
  }

  void tableJoin() {
    var left = table("a");
    var right = table("b");
    if (has("foreign-key")) {
      regroup(has("inner") ? left.join(right, value -> keyOf(value), pair)
          : left.leftJoin(right, value -> keyOf(value), pair));
    } else {
      regroup(has("inner") ? left.join(right, pair)
          : has("left") ? left.leftJoin(right, pair) : left.outerJoin(right, pair));
    }
  }

  void regroup(KTable<String, String> table) {
    if (!has("regrouped")) {
      emit(table);
      return;
    }
    var grouped = table.groupBy((key, value) -> KeyValue.pair(keyOf(value), value));
    emit(has("count") ? grouped.count(store())
        : has("reduce") ? grouped.reduce(StreamsReference::append, (all, value) -> all + "-" + value, store())
        : grouped.aggregate(() -> "0", (key, value, all) -> append(all, value),
            (key, value, all) -> all + "-" + value, store()));
  }

  KStream<String, String> stream(String topic) {
    KStream<String, String> stream = builder.stream(topic);
    return has("rekeyed") ? stream.selectKey((key, value) -> keyOf(value)) : stream;
  }

  KTable<String, String> table(String topic) {
    KTable<String, String> table = has("stored") ? builder.table(topic, Materialized.as(topic)) : builder.table(topic);
    return has("derived") ? table.filter((key, value) -> isEven(value)).mapValues(value -> "m" + value) : table;
  }

  <V, S extends StateStore> Materialized<String, V, S> store() {
    Materialized<String, V, S> store = Materialized.as("store");
    return has("retained") ? store.withRetention(ofMillis(100_000)) : store;
  }

  java.time.Duration grace() {
    return ofMillis(has("long-grace") ? 30 : has("grace") ? 6 : 0);
  }

  boolean has(String word) {
    return words.contains(word);
  }

  static void emit(KTable<?, ?> table) {
    table.toStream().to("out");
  }

  static String append(String all, String value) {
    return all.substring(Math.max(0, all.length() - 40)) + "+" + value;
  }

  static int codeOf(String value) {
    return value == null ? 9 : value.charAt(value.length() - 1);
  }

  static boolean isEven(String value) {
    return codeOf(value) % 2 == 0;
  }

  static String keyOf(String value) {
    return codeOf(value) % 5 == 4 ? null : "k" + codeOf(value) % 5;
  }

  static String nullable(String text) {
    return text.equals("null") ? null : text;
  }

  static String hex(byte[] data) {
    return data == null ? "null" : HexFormat.of().formatHex(data);
  }
}
