/** Stream operators without state. */
import { inspect } from 'node:util'
import { type Serde, serdes } from '@naru/client'
import { TopologyError } from '../errors.ts'
import { checkSynchronous } from '../processor/step-runner.ts'
import type { ProcessorTiming, SinkOptions } from '../topology/graph.ts'
import { deserializerFor, serializerFor } from '../topology/reroutes.ts'
import { derive, type Flow, type Operator, passThrough, type StreamFlow } from './graph-builder.ts'
import type {
  Connected,
  KeyValueMapper,
  Named,
  Pair,
  Predicate,
  Processed,
  Produced,
  Repartitioned,
  ValueMapper,
} from './options.ts'

/** An operator, and the parts of a record that it may replace. */
export interface Transform<K, V> {
  readonly kind: string
  readonly changes: 'nothing' | 'key' | 'value' | 'both'
  readonly operator: Operator<K, V>
  readonly timing?: Partial<ProcessorTiming>
}

export function apply<K, V>(
  stream: StreamFlow,
  { kind, changes, operator, timing }: Transform<K, V>,
  options?: Connected,
): StreamFlow {
  const { graph } = stream
  const changesKey = changes === 'key' || changes === 'both'
  return {
    graph,
    node: graph.add(graph.name(kind, options), [stream.node], operator, options?.stores, timing),
    keySerde: changesKey ? undefined : stream.keySerde,
    valueSerde: changes === 'value' || changes === 'both' ? undefined : stream.valueSerde,
    needsRepartition: changesKey || stream.needsRepartition,
  }
}

export function filter<K, V>(predicate: Predicate<K, V>): Transform<K, V> {
  const operator: Operator<K, V> = (context) => ({
    process(record) {
      if (checkSynchronous(predicate(record.key, record.value))) context.emit(record)
    },
  })
  return { kind: 'filter', changes: 'nothing', operator }
}

export function not<K, V>(predicate: Predicate<K, V>): Predicate<K, V> {
  return (key, value) => !checkSynchronous(predicate(key, value))
}

export function peek<K, V>(action: KeyValueMapper<K, V, void>): Transform<K, V> {
  const operator: Operator<K, V> = (context) => ({
    process(record) {
      checkSynchronous(action(record.key, record.value))
      context.emit(record)
    },
  })
  return { kind: 'peek', changes: 'nothing', operator }
}

export function print<K, V>(write: (line: string) => void, label: string): Transform<K, V> {
  const format = (value: unknown) => inspect(value, { breakLength: Infinity })
  return peek((key, value) => write(`[${label}]: ${format(key)}, ${format(value)}`))
}

export function selectKey<K, V>(mapper: KeyValueMapper<K, V, unknown>): Transform<K, V> {
  const operator: Operator<K, V> = (context) => ({
    process: (record) =>
      context.emit(derive(record, mapper(record.key, record.value), record.value)),
  })
  return { kind: 'select-key', changes: 'key', operator }
}

export function mapValues<K, V>(mapper: ValueMapper<K, V, unknown>): Transform<K, V> {
  const operator: Operator<K, V> = (context) => ({
    process: (record) => context.emit(derive(record, record.key, mapper(record.value, record.key))),
  })
  return { kind: 'map-values', changes: 'value', operator }
}

export function map<K, V>(mapper: KeyValueMapper<K, V, Pair<unknown, unknown>>): Transform<K, V> {
  const operator: Operator<K, V> = (context) => ({
    process(record) {
      const [key, value] = mapper(record.key, record.value)
      context.emit(derive(record, key, value))
    },
  })
  return { kind: 'map', changes: 'both', operator }
}

export function flatMap<K, V>(
  mapper: KeyValueMapper<K, V, Iterable<Pair<unknown, unknown>>>,
): Transform<K, V> {
  const operator: Operator<K, V> = (context) => ({
    process(record) {
      context.task.runner.fanOut(mapper(record.key, record.value), ([key, value]) =>
        context.emit(derive(record, key, value)),
      )
    },
  })
  return { kind: 'flat-map', changes: 'both', operator }
}

export function flatMapValues<K, V>(mapper: ValueMapper<K, V, Iterable<unknown>>): Transform<K, V> {
  const operator: Operator<K, V> = (context) => ({
    process(record) {
      context.task.runner.fanOut(mapper(record.value, record.key), (value) =>
        context.emit(derive(record, record.key, value)),
      )
    },
  })
  return { kind: 'flat-map-values', changes: 'value', operator }
}

/** A processor of the user, which may depend on the order of time and may change timestamps. */
export function custom<K, V>(
  changes: 'value' | 'both',
  operator: Operator<K, V>,
  { keepsTimestamps = false, delayMs = 0 }: Processed = {},
): Transform<K, V> {
  const kind = changes === 'value' ? 'process-values' : 'process'
  return { kind, changes, operator, timing: { keepsTimestamps, delayMs, order: 'state' } }
}

/** Nodes are identified by name, so one of another builder could be mistaken for a local one. */
export function checkSameBuilder(a: Pick<Flow, 'graph'>, b: Pick<Flow, 'graph'>): void {
  if (a.graph !== b.graph) throw new TopologyError('Both operands must be of one StreamsBuilder')
}

export function merge(a: StreamFlow, b: StreamFlow, options?: Named): StreamFlow {
  checkSameBuilder(a, b)
  const { graph } = a
  return {
    graph,
    node: graph.add(graph.name('merge', options), [a.node, b.node], passThrough),
    keySerde: a.keySerde === b.keySerde ? a.keySerde : undefined,
    valueSerde: a.valueSerde === b.valueSerde ? a.valueSerde : undefined,
    needsRepartition: a.needsRepartition || b.needsRepartition,
  }
}

/** Returns the branches by name, including `default`. */
export function split<K, V>(
  stream: StreamFlow,
  predicates: Record<string, Predicate<K, V>>,
  options?: Named,
): Pair<string, StreamFlow>[] {
  const { graph } = stream
  const name = graph.name('split', options)
  const entries: Pair<string, Predicate<K, V>>[] = [
    ...Object.entries(predicates),
    ['default', () => true],
  ]
  const branches = entries.map(([label, matches]) => ({ label, matches, node: `${name}-${label}` }))
  const operator: Operator<K, V> = (context) => ({
    process(record) {
      const branch = branches.find(({ matches }) =>
        checkSynchronous(matches(record.key, record.value)),
      )
      context.forward(record, branch?.node)
    },
  })
  graph.add(name, [stream.node], operator)
  return branches.map(({ label, node }) => [
    label,
    { ...stream, node: graph.add(node, [name], passThrough) },
  ])
}

export function sink<K, V>(
  flow: Flow,
  topic: SinkOptions<K, V>['topic'],
  options: Produced<K, V> = {},
): void {
  const { graph } = flow
  const { ordering, partitioner, emitsVersions, keepsPartitions } = options
  if (ordering !== undefined && ordering !== 'repartition' && ordering !== 'inPlace')
    throw new TopologyError(`ordering must be repartition or inPlace, got ${ordering}`)
  const name = graph.name('sink', options)
  let input: Flow = { ...flow, ...graph.serdes(options, flow) }
  if (ordering === 'repartition') {
    if (typeof topic !== 'string')
      throw new TopologyError(`The topic of ${name} must be a name to be ordered, got a function`)
    input = gathered(input, `${name}-ordered`, topic, partitioner)
  }
  graph.topology.addSink<K, V>(name, {
    ...graph.serdes(input),
    parents: [input.node],
    topic,
    partitioner,
    isOrdered: ordering !== undefined,
    emitsVersions,
    keepsPartitions,
  })
  if (emitsVersions) graph.requireVersions(name)
}

/** Brings the records of each partition of `topic` to one task, already serialized for it. */
function gathered<K, V>(
  flow: Flow,
  name: string,
  topic: string,
  partitioner: Produced<K, V>['partitioner'],
): Flow {
  // Only a partitioner needs the records decoded.
  const forTopic = (serde: Serde<unknown>): Serde<unknown> => ({
    ...serializerFor(topic, serde),
    ...(partitioner ? deserializerFor(topic, serde) : { deserialize: (data) => data }),
  })
  const own = flow.graph.serdes(flow)
  const [keySerde, valueSerde] = [forTopic(own.keySerde), forTopic(own.valueSerde)]
  const options = { keepNullKeys: true, partitioner }
  const moved = repartition({ ...flow, keySerde, valueSerde }, name, options)
  if (partitioner) return { ...moved, ...own }
  return {
    ...moved,
    keySerde: { ...keySerde, serialize: serdes.bytes.serialize },
    valueSerde: serdes.bytes,
  }
}

const dropNullKeys: Operator = (context) => ({
  process: (record) =>
    record.key === null ? context.countDropped('nullKey') : context.emit(record),
})

/** Sends the records through the internal topic `<name>-repartition`. */
export function repartition<K, V>(
  flow: Flow,
  name: string,
  options: Repartitioned<K, V> = {},
): StreamFlow {
  const { graph } = flow
  const topic = `${name}-repartition`
  const chosen = graph.serdes(options, flow)
  const last = options.keepNullKeys
    ? flow.node
    : graph.add(`${topic}-filter`, [flow.node], dropNullKeys, [], { valueUse: 'forwarded' })
  sink({ ...flow, node: last }, topic, { ...options, name: `${topic}-sink` })
  const node = `${topic}-source`
  graph.topology.addRepartitionTopic(topic, options.partitions).addSource(node, {
    ...chosen,
    topics: [topic],
    hasPriority: options.hasPriority ?? false,
  })
  return { ...chosen, graph, node, needsRepartition: false }
}

/**
 * Repartitions one side of a join if the other derives from it through a repartitioning. A task
 * could otherwise not wait for the other side, whose progress depends on its own. If that side
 * has a custom partitioner, the default one would move the keys away from their matches and state.
 */
export function alignedWith<K, V>(
  stream: StreamFlow,
  other: Flow,
  name: string,
  options: Repartitioned<K, V>,
): StreamFlow {
  const { topology } = stream.graph
  if (!topology.feeds(stream.node, other.node) || topology.isCustomRepartitioned(other.node))
    return stream
  return repartition(stream, `${name}-aligned`, options)
}

/** Repartitions the stream, unless the application has already placed its records by this key. */
export function partitionedByKey<K, V>(
  stream: StreamFlow,
  name: string,
  options: Repartitioned<K, V> = {},
): StreamFlow {
  if (stream.needsRepartition) return repartition(stream, name, options)
  stream.graph.topology.copartition([stream.node])
  return { ...stream, ...stream.graph.serdes(options, stream) }
}
