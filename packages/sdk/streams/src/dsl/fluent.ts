/**
 * The typed surface of the DSL. These classes return one another, so they share a module, and only
 * delegate. The semantics are described in docs/reference/STREAMS-DSL.md.
 */
import type { ProcessorSupplier, StreamRecord } from '../topology/processor-api.ts'
import type { Windowed } from '../windowed.ts'
import {
  aggregateStream,
  aggregating,
  cogroup,
  counting,
  type Grouping,
  group,
  reducing,
} from './aggregations.ts'
import type { GlobalKTable } from './global-table.ts'
import { flow, type GlobalFlow, type StreamFlow, type TableFlow } from './graph-builder.ts'
import { joinStream, joinTable } from './joins.ts'
import { mapAsync } from './map-async.ts'
import type {
  Aggregated,
  Aggregator,
  AsyncMapper,
  AsyncOptions,
  Connected,
  ForeignKeyJoined,
  GlobalJoined,
  Grouped,
  Joiner,
  KeyValueMapper,
  Materialized,
  Named,
  Pair,
  Predicate,
  Processed,
  Produced,
  Reducer,
  Repartitioned,
  StreamJoined,
  Suppressed,
  TableJoined,
  ValueMapper,
  WindowOptions,
} from './options.ts'
import * as stateless from './stateless.ts'
import { suppress } from './suppress.ts'
import { groupTable, type TableGrouping } from './table-aggregations.ts'
import * as tables from './tables.ts'

type Present<T> = NonNullable<T>
type Optional<T> = NoInfer<T> | null
type Joinable = { readonly [flow]: StreamFlow | TableFlow | GlobalFlow }
type AnyJoiner = Joiner<never, never, never, unknown>

/**
 * A sequence of independent events. Methods only add to the topology, and throw `TopologyError` for
 * invalid options. Callbacks run later, and must be synchronous except in `mapAsync`; if one
 * throws, its record fails (see `ProcessingOptions`). They receive null keys and values, and their
 * undefined results become null. Stateless operators keep order, timestamps and headers. After an
 * operator that may change the key, the next aggregation or join by key repartitions.
 *
 * @example
 * ```ts
 * import { StreamsBuilder } from '@naru/streams'
 *
 * const lines = new StreamsBuilder().stream<string, string>('lines')
 * lines.flatMapValues((line) => line.split(' ')).to('words')
 * ```
 */
export class KStream<K, V> {
  /** @internal */
  readonly [flow]: StreamFlow

  /** @internal */
  constructor(stream: StreamFlow) {
    this[flow] = stream
  }

  /** Keeps the records for which `predicate` is true. */
  filter<S extends V>(predicate: (key: K, value: V) => value is S, options?: Named): KStream<K, S>
  filter(predicate: Predicate<K, V>, options?: Named): KStream<K, V>
  filter(predicate: Predicate<K, V>, options?: Named): KStream<K, V> {
    return this.#apply(stateless.filter(predicate), options)
  }

  /** Drops the records for which `predicate` is true. */
  filterNot(predicate: Predicate<K, V>, options?: Named): KStream<K, V> {
    return this.filter(stateless.not(predicate), options)
  }

  /** Replaces the key of each record. */
  selectKey<K2>(mapper: KeyValueMapper<K, V, K2>, options?: Named): KStream<K2, V> {
    return this.#apply(stateless.selectKey(mapper), options)
  }

  /** Replaces each record with a `[key, value]` pair. Prefer `mapValues` if the key stays. */
  map<K2, R>(mapper: KeyValueMapper<K, V, Pair<K2, R>>, options?: Named): KStream<K2, R> {
    return this.#apply(stateless.map(mapper), options)
  }

  /** Replaces the value of each record. Unlike in `map`, the value is the first argument. */
  mapValues<R>(mapper: ValueMapper<K, V, R>, options?: Named): KStream<K, R> {
    return this.#apply(stateless.mapValues(mapper), options)
  }

  /** Replaces each record with any number of `[key, value]` pairs, in iteration order. */
  flatMap<K2, R>(
    mapper: KeyValueMapper<K, V, Iterable<Pair<K2, R>>>,
    options?: Named,
  ): KStream<K2, R> {
    return this.#apply(stateless.flatMap(mapper), options)
  }

  /** Replaces each record with any number of values under the same key, in iteration order. */
  flatMapValues<R>(mapper: ValueMapper<K, V, Iterable<R>>, options?: Named): KStream<K, R> {
    return this.#apply(stateless.flatMapValues(mapper), options)
  }

  /**
   * Maps values concurrently, but one at a time per key. Results keep the input order. A rejection
   * or timeout fails the record. The mapper's signal aborts at the timeout or when the task closes.
   */
  mapAsync<R>(mapper: AsyncMapper<K, V, R>, options?: AsyncOptions): KStream<K, R> {
    return new KStream(mapAsync(this[flow], mapper, options))
  }

  /** Calls `action` and passes the record on. Calls can repeat, even under exactly-once. */
  peek(action: KeyValueMapper<K, V, void>, options?: Named): KStream<K, V> {
    return this.#apply(stateless.peek(action), options)
  }

  /** Like `peek`, but ends the stream. */
  foreach(action: KeyValueMapper<K, V, void>, options?: Named): void {
    this.peek(action, options)
  }

  /** Writes `[label]: key, value` per record, for example with `console.log`. */
  print(write: (line: string) => void, label = this[flow].node): void {
    this.#apply(stateless.print(write, label))
  }

  /** Interleaves two streams of one builder, without repartitioning either. */
  merge<V2>(other: KStream<K, V2>, options?: Named): KStream<K, V | V2> {
    return new KStream(stateless.merge(this[flow], other[flow], options))
  }

  /** Routes each record to the first branch whose predicate matches, or else to `default`. */
  split<Branch extends string>(
    predicates: Record<Branch, Predicate<K, V>>,
    options?: Named,
  ): Record<Branch | 'default', KStream<K, V>> {
    const branches = stateless.split(this[flow], predicates, options)
    const entries = branches.map(([name, branch]) => [name, new KStream(branch)])
    return Object.fromEntries(entries)
  }

  /** Runs one processor per task, with access to `options.stores`. It may forward any key. */
  process<K2 = K, R = V>(
    operator: ProcessorSupplier<K, V, K2, R>,
    options?: Processed,
  ): KStream<K2, R> {
    return this.#apply(stateless.custom('both', operator, options), options)
  }

  /** Like `process`, but causes no repartitioning: forward only keys that the task received. */
  processValues<R = V>(
    operator: ProcessorSupplier<K, V, K, R>,
    options?: Processed,
  ): KStream<K, R> {
    return this.#apply(stateless.custom('value', operator, options), options)
  }

  /** Redistributes the records by key through an internal topic. Drops null keys by default. */
  repartition(options?: Repartitioned<K, V>): KStream<K, V> {
    const name = this[flow].graph.name('stream', options)
    return new KStream(stateless.repartition(this[flow], name, options))
  }

  /**
   * Writes each record to `topic`, or to the one that the function returns. Nulls bypass serdes.
   */
  to(topic: string | ((record: StreamRecord<K, V>) => string), options?: Produced<K, V>): void {
    stateless.sink(this[flow], topic, options)
  }

  /** Reads the records as upserts: a null value deletes its key, and a null key is dropped. */
  toTable(options?: Materialized<K, V>): KTable<Present<K>, Present<V>> {
    return new KTable(tables.toTable(this[flow], options))
  }

  /** Groups by the current key. Repartitions, unless the application has done so for that key. */
  groupByKey(options?: Grouped<K, V>): KGroupedStream<Present<K>, V> {
    return new KGroupedStream(group(this[flow], options))
  }

  /** Groups by a new key, which always repartitions. Drops the records whose new key is null. */
  groupBy<K2>(
    selector: KeyValueMapper<K, V, K2>,
    options?: Grouped<K2, V>,
  ): KGroupedStream<Present<K2>, V> {
    return this.selectKey(selector).groupByKey(options)
  }

  /**
   * Emits a result for each pair of records with equal keys within `options.window`, at the later
   * of their timestamps. Drops null keys and values.
   */
  join<O, R>(
    other: KStream<K, O>,
    joiner: Joiner<K, Present<V>, Present<O>, R>,
    options: StreamJoined<K, V, O>,
  ): KStream<K, R>
  /**
   * Joins each record with the row of its key as of `options.asOf`, and drops it if there is none,
   * or if its key or value is null. Table updates emit nothing.
   */
  join<O, R>(
    other: KTable<Present<K>, O> | GlobalKTable<Present<K>, O>,
    joiner: Joiner<K, Present<V>, O, R>,
    options?: TableJoined<K, V>,
  ): KStream<K, R>
  /** Like the join with a table, but looks up `options.key`. Never repartitions. */
  join<K2, O, R>(
    other: GlobalKTable<K2, O>,
    joiner: Joiner<K, Present<V>, O, R>,
    options: GlobalJoined<K, Present<V>, K2>,
  ): KStream<K, R>
  join(other: Joinable, joiner: AnyJoiner, options?: Named): unknown {
    return new KStream(joinStream('inner', this[flow], other[flow], joiner, options))
  }

  /**
   * Like `join`, and joins a record without a match with null, by default once later input has
   * closed its window. A record with a null key is joined with null at once.
   */
  leftJoin<O, R>(
    other: KStream<K, O>,
    joiner: Joiner<K, Present<V>, Optional<O>, R>,
    options: StreamJoined<K, V, O>,
  ): KStream<K, R>
  /** Like `join`, and joins a record with null if its key is null or has no row. */
  leftJoin<O, R>(
    other: KTable<Present<K>, O> | GlobalKTable<Present<K>, O>,
    joiner: Joiner<K, Present<V>, Optional<O>, R>,
    options?: TableJoined<K, V>,
  ): KStream<K, R>
  /** Like `join`, and joins a record with null if `options.key` returns null or finds no row. */
  leftJoin<K2, O, R>(
    other: GlobalKTable<K2, O>,
    joiner: Joiner<K, Present<V>, Optional<O>, R>,
    options: GlobalJoined<K, Present<V>, K2>,
  ): KStream<K, R>
  leftJoin(other: Joinable, joiner: AnyJoiner, options?: Named): unknown {
    return new KStream(joinStream('left', this[flow], other[flow], joiner, options))
  }

  /** Like `leftJoin` of two streams, for the unmatched records of both. */
  outerJoin<O, R>(
    other: KStream<K, O>,
    joiner: Joiner<K, V | null, Optional<O>, R>,
    options: StreamJoined<K, V, O>,
  ): KStream<K, R> {
    return new KStream(joinStream('outer', this[flow], other[flow], joiner, options))
  }

  #apply<K2, R>(transform: stateless.Transform<K, V>, options?: Connected): KStream<K2, R> {
    return new KStream(stateless.apply(this[flow], transform, options))
  }
}

/**
 * The latest value of each key. A null value deletes its key, and bypasses predicates and mappers.
 * Predicates, mappers and joiners can run again, so they must be pure. Errors are as in `KStream`.
 *
 * @example
 * ```ts
 * import { StreamsBuilder } from '@naru/streams'
 *
 * const stock = new StreamsBuilder().table<string, number>('stock')
 * stock.filter((_product, units) => units < 10).toStream().to('low-stock')
 * ```
 */
export class KTable<K, V> {
  /** @internal */
  readonly [flow]: TableFlow

  /** @internal */
  constructor(table: TableFlow) {
    this[flow] = table
  }

  /** The store that holds exactly this table, if it has one. */
  get queryableStoreName(): string | undefined {
    return this[flow].storeName
  }

  /** Keeps the rows for which `predicate` is true. A row that stops matching is deleted. */
  filter(predicate: Predicate<K, V>, options?: Materialized<K, V>): KTable<K, V> {
    return new KTable(tables.filterTable(this[flow], predicate, options))
  }

  /** Like `filter`, with the predicate negated. */
  filterNot(predicate: Predicate<K, V>, options?: Materialized<K, V>): KTable<K, V> {
    return this.filter(stateless.not(predicate), options)
  }

  /** Maps each row; null deletes it. `mapper` runs again for old values and lookups. */
  mapValues<R>(mapper: ValueMapper<K, V, R | null>, options?: Materialized<K, R>): KTable<K, R> {
    return new KTable(tables.mapTable(this[flow], mapper, options))
  }

  /** Like `mapValues`, with access to stores. Runs once per update, including tombstones. */
  transformValues<R>(
    supplier: tables.TransformerSupplier<K, V, R>,
    options?: Materialized<K, R> & Connected,
  ): KTable<K, R> {
    return new KTable(tables.transformTable(this[flow], supplier, options))
  }

  /** Holds back the updates of each key, and then emits only the last. */
  suppress(options: Suppressed): KTable<K, V> {
    return new KTable(suppress(this[flow], options))
  }

  /** The updates of the table, with null for a deletion. Caching may omit intermediate ones. */
  toStream(options?: Named): KStream<K, V | null> {
    return new KStream(tables.toStream(this[flow], options))
  }

  /** Regroups the rows by `[key, value]`, through a repartition. Omits pairs that have a null. */
  groupBy<K2, R>(
    selector: KeyValueMapper<K, V, Pair<K2 | null, R | null>>,
    options?: Grouped<K2, R>,
  ): KGroupedTable<K2, R> {
    return new KGroupedTable(groupTable(this[flow], selector, options))
  }

  /**
   * Joins each row with the one that its `foreignKey` refers to, and omits it if there is none
   * (KIP-213). A change on either side updates the result.
   */
  join<K2, O, R>(
    other: KTable<K2, O>,
    joiner: Joiner<K, V, O, R>,
    options: ForeignKeyJoined<K, V, K2, R>,
  ): KTable<K, R>
  /**
   * Joins the rows with equal keys of two tables. A change on either side updates
   * the result; a deletion, or null from `joiner`, deletes it.
   */
  join<O, R>(
    other: KTable<K, O>,
    joiner: Joiner<K, V, O, R>,
    options?: Materialized<K, R>,
  ): KTable<K, R>
  join(other: { [flow]: TableFlow }, joiner: AnyJoiner, options?: Named): unknown {
    return new KTable(joinTable('inner', this[flow], other[flow], joiner, options))
  }

  /** Like `join`, and joins a row with null if its foreign key is null or has no row. */
  leftJoin<K2, O, R>(
    other: KTable<K2, O>,
    joiner: Joiner<K, V, Optional<O>, R>,
    options: ForeignKeyJoined<K, V, K2, R>,
  ): KTable<K, R>
  /** Like `join`, and joins a row with null if `other` lacks its key. */
  leftJoin<O, R>(
    other: KTable<K, O>,
    joiner: Joiner<K, V, Optional<O>, R>,
    options?: Materialized<K, R>,
  ): KTable<K, R>
  leftJoin(other: { [flow]: TableFlow }, joiner: AnyJoiner, options?: Named): unknown {
    return new KTable(joinTable('left', this[flow], other[flow], joiner, options))
  }

  /** Like `leftJoin` by key, for the unmatched rows of both tables. */
  outerJoin<O, R>(
    other: KTable<K, O>,
    joiner: Joiner<K, V | null, Optional<O>, R>,
    options?: Materialized<K, R>,
  ): KTable<K, R> {
    return new KTable(joinTable('outer', this[flow], other[flow], joiner, options))
  }
}

/**
 * A stream grouped by `K`. Its aggregates are keyed by `RowKey`, which may add a window. They are
 * kept in a store, by default with a changelog, and unless `caching` is false may emit only the
 * last update of a key per commit. Records with a null key are dropped. So are null values, except
 * in tumbling, hopping, session and unlimited windows, which aggregate them as in Kafka Streams.
 *
 * @example
 * ```ts
 * import { StreamsBuilder } from '@naru/streams'
 *
 * const clicks = new StreamsBuilder().stream('clicks').groupByKey()
 * clicks.windowedBy({ type: 'tumbling', sizeMs: 60_000 }).count({ store: 'clicks-per-minute' })
 * ```
 */
export class KGroupedStream<K, V, RowKey = K> {
  readonly #grouping: Grouping

  /** @internal */
  constructor(grouping: Grouping) {
    this.#grouping = grouping
  }

  /**
   * Aggregates per key and window of event time. A window closes when the event time of its
   * slowest input passes its end and grace period. Later records for it are dropped, and counted in
   * `lateRecords`.
   */
  windowedBy(windows: WindowOptions): KGroupedStream<K, V, Windowed<K>> {
    return new KGroupedStream({ ...this.#grouping, windows })
  }

  /**
   * Aggregates two streams into one store. Each value has either `left` or `right`; null values are
   * ignored. Throws `TopologyError` if either stream is already windowed.
   */
  cogroup<O>(other: KGroupedStream<K, O>): KGroupedStream<K, { left?: V; right?: O }> {
    return new KGroupedStream(cogroup(this.#grouping, other.#grouping))
  }

  /** Counts the records of each key. The default value serde is `countSerde`. */
  count(options?: Materialized<K, number>): KTable<RowKey, number> {
    return new KTable(aggregateStream(this.#grouping, counting, options))
  }

  /** Combines the values of each key in arrival order. The first value is the initial aggregate. */
  reduce(reducer: Reducer<V>, options?: Materialized<K, V>): KTable<RowKey, Present<V>> {
    return new KTable(aggregateStream(this.#grouping, reducing(reducer), options))
  }

  /**
   * Folds the values of each key in arrival order, from `initializer()`. `aggregator` may mutate
   * and return the aggregate; null deletes the row. Session windows require `options.merger`.
   */
  aggregate<A>(
    initializer: () => A,
    aggregator: Aggregator<K, V, A>,
    options?: Aggregated<K, A>,
  ): KTable<RowKey, Present<A>> {
    const aggregation = aggregating(initializer, aggregator, options?.merger)
    return new KTable(aggregateStream(this.#grouping, aggregation, options))
  }
}

/**
 * A regrouped table. An update subtracts a row's old value, then adds its new one.
 *
 * @example
 * ```ts
 * import { StreamsBuilder } from '@naru/streams'
 *
 * const cities = new StreamsBuilder().table<string, string>('city-by-user')
 * cities.groupBy((user, city) => [city, user]).count({ store: 'users-per-city' })
 * ```
 */
export class KGroupedTable<K, V> {
  readonly #aggregate: TableGrouping

  /** @internal */
  constructor(grouping: TableGrouping) {
    this.#aggregate = grouping
  }

  /** Counts the rows of each group. A group that loses its last row keeps the count 0. */
  count(options?: Materialized<K, number>): KTable<K, number> {
    return new KTable(this.#aggregate(counting, options))
  }

  /** Combines the rows of each group, starting with the first. `subtractor` must undo `adder`. */
  reduce(adder: Reducer<V>, subtractor: Reducer<V>, options?: Materialized<K, V>): KTable<K, V> {
    return new KTable(this.#aggregate(reducing(adder, subtractor), options))
  }

  /** Folds the rows of each group, from `initializer()`. `subtractor` must undo `adder`. */
  aggregate<A>(
    initializer: () => A,
    adder: Aggregator<K, V, A>,
    subtractor: Aggregator<K, V, A>,
    options?: Materialized<K, A>,
  ): KTable<K, Present<A>> {
    const aggregation = { ...aggregating(initializer, adder), subtract: subtractor }
    return new KTable(this.#aggregate(aggregation, options))
  }
}
