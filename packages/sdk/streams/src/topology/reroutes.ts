/**
 * Adds reroutes to a topology (docs/internals/PARTITION-GROWTH.md). New nodes come last, so that
 * tasks keep their IDs.
 *
 * If several tasks would write one partition of an output that must stay in the order of event
 * time, their records are *gathered*: they first go to one task per partition, which merges them.
 */
import { type Deserializer, type Serializer, serdes } from '@naru/client'
import type { WindowedSerde } from '../windowed.ts'
import type { Graph, SinkNode, TopologyNode } from './graph.ts'

const gatheredSuffix = '-ordered-repartition'

/** Brings the records of each partition of a sink's topic to one task. */
export const gatheredTopicOf = (sink: string) => sink + gatheredSuffix
export const isGatheredTopic = (topic: string) => topic.endsWith(gatheredSuffix)

/** Whether the sink relies on being the only writer of its partitions, without a guarantee. */
export function isOrderedInPlace(sink: SinkNode, nodes: Iterable<TopologyNode>): boolean {
  if (!sink.isOrdered || sink.partitioner || typeof sink.topic !== 'string') return false
  return ![...nodes].some(
    (node) =>
      node.kind === 'source' &&
      sink.parents.includes(node.name) &&
      node.topics.some(isGatheredTopic),
  )
}

/**
 * Makes a serde always see `topic`. A schema registry derives the subject from the topic's name,
 * which must not change when the records pass through a repartition topic.
 */
export const serializerFor = (topic: string, serde: Serializer<unknown>) =>
  ({
    windowBytes: (serde as Partial<WindowedSerde<unknown>>).windowBytes,
    serialize: (value, context) => serde.serialize(value, { ...context, topic }),
  }) as Serializer<unknown>

export const deserializerFor = (topic: string, serde: Deserializer<unknown>) =>
  ({
    deserialize: (data, context) => serde.deserialize(data, { ...context, topic }),
  }) as Deserializer<unknown>

/** Gathers the output of the named sinks. */
export function withReroutes(base: Graph, sinks: ReadonlySet<string>): Graph {
  const nodes = new Map(base.nodes)
  const repartitionTopics = new Map(base.repartitionTopics)
  for (const sink of sinks) {
    repartitionTopics.set(gatheredTopicOf(sink), undefined)
    for (const node of gathered(base.nodes.get(sink) as SinkNode)) nodes.set(node.name, node)
  }
  return { ...base, nodes, repartitionTopics }
}

const bytes = { keySerde: serdes.bytes, valueSerde: serdes.bytes } as const

function gathered(sink: SinkNode): TopologyNode[] {
  const [output, topic] = [sink.topic as string, gatheredTopicOf(sink.name)]
  const keySerde = serializerFor(output, sink.keySerde)
  const valueSerde = serializerFor(output, sink.valueSerde)
  const source = `${topic}-source`
  return [
    { ...sink, topic, keySerde, valueSerde, isOrdered: false },
    { ...bytes, kind: 'source', name: source, parents: [], topics: [topic] },
    {
      ...sink,
      name: `${sink.name}-ordered`,
      parents: [source],
      keySerde: { ...keySerde, serialize: serdes.bytes.serialize },
      valueSerde: serdes.bytes,
    },
  ]
}
