import type { SourceOptions } from '../topology/graph.ts'
import type { Topology } from '../topology/topology.ts'
import { KStream, KTable } from './fluent.ts'
import { GlobalKTable } from './global-table.ts'
import { type DefaultSerdes, GraphBuilder, type StreamFlow } from './graph-builder.ts'
import { latestByKey } from './latest-by-key.ts'
import type { Consumed, Materialized } from './options.ts'
import { keyValueStoreOf, tableOf } from './tables.ts'

/**
 * The entry point of the DSL. Types are inferred from the serdes, or given as type arguments.
 * Methods throw `TopologyError` for an invalid topic name, or a name that is already in use.
 *
 * @example
 * ```ts
 * import { serdes } from '@naru/client'
 * import { StreamsBuilder } from '@naru/streams'
 *
 * const builder = new StreamsBuilder({ defaultValueSerde: serdes.string })
 * builder.stream<string, string>('lines').mapValues((line) => line.trim()).to('trimmed')
 * const topology = builder.build()
 * ```
 */
export class StreamsBuilder {
  readonly #graph: GraphBuilder

  /** Starts an empty topology. By default, keys are strings and values are JSON. */
  constructor(defaults: DefaultSerdes = {}) {
    this.#graph = new GraphBuilder(defaults)
  }

  /**
   * Reads topics as a stream, each partition in offset order. Null keys and values reach the
   * operators: include null in `K` or `V` if the topics have them.
   */
  stream<K = string, V = unknown>(
    topics: string | readonly string[],
    options: Consumed<K, V> = {},
  ): KStream<K, V> {
    const name = this.#graph.name('source', options)
    return new KStream(this.#source(name, [topics].flat(), options, false))
  }

  /**
   * Reads a topic as a table: a record replaces the row of its key, a null value deletes it, and a
   * record with a null key is dropped. If a key is in several partitions, the latest Kafka
   * timestamp decides among them. Set `options.store` to make the table queryable.
   */
  table<K = string, V = unknown>(
    topic: string,
    options: Consumed<K, V | null> & Materialized<K, V> = {},
  ): KTable<K, V> {
    const name = this.#graph.name(`${topic}-table`, options)
    const source = this.#source(`${name}-source`, [topic], options, true)
    return new KTable(tableOf(latestByKey(source, name, options), name, options))
  }

  /**
   * Reads all partitions of a topic into a store on every instance. Its updates are not
   * synchronized by timestamp with the streams that join it.
   */
  globalTable<K = string, V = unknown>(
    topic: string,
    options: Omit<Materialized<K, V>, 'name' | 'caching' | 'logging'> = {},
  ): GlobalKTable<K, V> {
    const graph = this.#graph
    const store = keyValueStoreOf({ graph }, graph.name(`${topic}-global`), options)
    graph.topology.addGlobalStore(store, topic)
    return new GlobalKTable({ graph, store: store.name })
  }

  /** Returns the topology, which the Processor API can extend. It is not a copy. */
  build(): Topology {
    return this.#graph.topology
  }

  #source<K, V>(
    node: string,
    topics: string[],
    options: Consumed<K, V>,
    isTable: boolean,
  ): StreamFlow {
    const graph = this.#graph
    const serdes = graph.serdes(options)
    const timestampExtractor = options.timestampExtractor as SourceOptions['timestampExtractor']
    const { hasPriority = isTable, delayMs } = options
    graph.topology.addSource(node, {
      ...serdes,
      topics,
      timestampExtractor,
      delayMs,
      hasPriority,
      isUnordered: options.isUnordered,
      isComputed: options.isComputed,
      estimatesDeletions: options.estimatesDeletions,
    })
    return { ...serdes, graph, node, needsRepartition: true }
  }
}
