/**
 * Adds *reroutes* to a topology: repartition topics that become necessary while the application
 * runs (docs/internals/PARTITION-GROWTH.md). New nodes come last, so that tasks keep their IDs.
 *
 * - *Regrouping*: an input has gained partitions, so its keys no longer reach the tasks that have
 *   their state. The input is copied to a topic with the old partition count.
 * - *Gathering*: several tasks would write one partition of an output that must stay in the order
 *   of event time. Their records first go to one task per partition, which merges them.
 */
import { type Deserializer, type Serializer, serdes } from '@naru/client'
import type { WindowedSerde } from '../windowed.ts'
import type { Graph, SinkNode, SourceNode, TopologyNode } from './graph.ts'

const gatheredSuffix = '-ordered-repartition'

/** Brings the records of each partition of a sink's topic to one task. */
export const gatheredTopicOf = (sink: string) => sink + gatheredSuffix
export const isGatheredTopic = (topic: string) => topic.endsWith(gatheredSuffix)

/** Brings the keys of an input topic that has grown to the partitions that they had before. */
export const regroupedTopicOf = (input: string) => `${input}-regrouped-repartition`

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

/** @param counts The topics to add, with their partition count unless they exist. */
export function withReroutes(base: Graph, counts: ReadonlyMap<string, number | undefined>): Graph {
  const renamed = (topic: string) =>
    counts.has(regroupedTopicOf(topic)) ? regroupedTopicOf(topic) : topic
  const graph: Graph = {
    ...base,
    nodes: new Map(base.nodes),
    repartitionTopics: new Map([...base.repartitionTopics, ...counts]),
    copartitionGroups: base.copartitionGroups.map((topics) => topics.map(renamed)),
    groupedTopics: new Set(base.groupedTopics.values().map(renamed)),
    upsertTopics: new Set(base.upsertTopics.values().map(renamed)),
  }
  for (const node of base.nodes.values()) {
    const isGrown = node.kind === 'source' && node.topics.some((it) => renamed(it) !== it)
    const isScattered = node.kind === 'sink' && counts.has(gatheredTopicOf(node.name))
    const nodes = isGrown ? regrouped(node) : isScattered ? gathered(node) : []
    for (const each of nodes) graph.nodes.set(each.name, each)
  }
  return graph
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

/** The bytes of a key or value to copy, and their decoded form for the timestamp extractor. */
interface Copied {
  readonly data: Buffer
  readonly content: unknown
}

function regrouped(source: SourceNode): TopologyNode[] {
  const { timestampExtractor: extract, delayMs: _, ...options } = source
  const input = source.topics[0] as string
  const topic = regroupedTopicOf(input)
  const copying = (serde: Deserializer<unknown>): Deserializer<Copied> => ({
    deserialize(data, context) {
      const content = extract && serde.deserialize(data, context)
      if (content instanceof Promise) return content.then((loaded) => ({ data, content: loaded }))
      return { data, content }
    },
  })
  const contentOf = (copied: unknown) => (copied as Copied | null)?.content ?? null
  const copy: Serializer<unknown> = { serialize: (copied) => (copied as Copied).data }
  const name = `${topic}-input`
  return [
    {
      ...options,
      topics: [topic],
      keySerde: deserializerFor(input, source.keySerde),
      valueSerde: deserializerFor(input, source.valueSerde),
      regroupedFrom: input,
    },
    {
      ...source,
      name,
      keySerde: copying(source.keySerde),
      valueSerde: copying(source.valueSerde),
      timestampExtractor:
        extract &&
        ((record, partitionTime) => {
          const [key, value] = [contentOf(record.key), contentOf(record.value)]
          return extract({ ...record, key, value }, partitionTime)
        }),
      isRegrouping: true,
    },
    {
      kind: 'sink',
      name: `${topic}-sink`,
      parents: [name],
      topic,
      keySerde: copy,
      valueSerde: copy,
    },
  ]
}
