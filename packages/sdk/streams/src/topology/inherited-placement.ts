/**
 * Releases up to 3ba5e85d3 kept each key's state in the task of its input partition. The input of
 * such an application now passes through a repartition topic, which must bring each key back to
 * that task. The topic therefore *inherits* the placement that the producers had when the state was
 * built. runtime/earlier-layout.ts finds it.
 */
import { crc32 } from 'node:zlib'
import { partitionForKey } from '@naru/client'
import { TopologyError } from '../errors.ts'
import { closure, type InheritedPlacement, storesOf, type TopologyNode, topicsOf } from './graph.ts'
import type { Subtopology, TopologyPlan } from './plan.ts'

/** Sarama takes the hash as a signed number, and the absolute value of the remainder. */
const fnv1a = (key: Buffer) =>
  key.reduce((hash, byte) => Math.imul(hash ^ byte, 0x01000193), 0x811c9dc5 | 0)

/** The defaults of Java, librdkafka and Sarama, in the order of the bits that tasks committed. */
export const partitioners = {
  murmur2: partitionForKey,
  crc32: (key: Buffer, count: number) => crc32(key) % count,
  fnv1a: (key: Buffer, count: number) => Math.abs(fnv1a(key) % count),
}

/** By repartition topic. */
export type Inheritance = Readonly<Record<string, InheritedPlacement>>

/** The nodes that write `topic`, and those before them in their tasks. */
export function nodesBefore({ subtopologies }: TopologyPlan, topic: string): TopologyNode[] {
  const nodes = subtopologies.flatMap((subtopology) => subtopology.nodes)
  const sinks = nodes.filter((node) => node.kind === 'sink' && node.topic === topic)
  const parentsOf = ({ parents }: TopologyNode) =>
    nodes.filter(({ name }) => parents.some((parent) => parent === name))
  return [...closure(sinks, parentsOf)]
}

/** Whether each record of `topic` is written while its input record is being processed. */
export const copiesInput = (plan: TopologyPlan, topic: string) =>
  nodesBefore(plan, topic).every(
    (node) =>
      storesOf(node).length === 0 && topicsOf(node).every((it) => plan.inputTopics.includes(it)),
  )

export const groupOf = ({ copartitionGroups }: TopologyPlan, topic: string) =>
  copartitionGroups.find((topics) => topics.includes(topic)) ?? [topic]

/**
 * @param counts The partition counts of the input topics.
 * @throws TopologyError if some keys would not reach their state, or their matches.
 */
export function withInheritance(
  plan: TopologyPlan,
  inheritance: Inheritance,
  counts: ReadonlyMap<string, number>,
): TopologyPlan {
  const placements = new Map(
    Object.entries(inheritance).filter(([topic]) => plan.repartitionTopics.has(topic)),
  )
  if (placements.size === 0) return plan
  for (const topic of placements.keys()) checkPlacement(plan, topic, inheritance, counts)
  const place = (subtopology: Subtopology): Subtopology => ({
    ...subtopology,
    nodes: subtopology.nodes.map((node) =>
      node.kind === 'sink' && placements.has(node.topic as string)
        ? { ...node, placement: placements.get(node.topic as string) }
        : node,
    ),
    hashedTopics: subtopology.hashedTopics.filter((topic) => !placements.has(topic)),
  })
  const repartitionTopics = new Map(plan.repartitionTopics)
  for (const [topic, { partitions }] of placements) repartitionTopics.set(topic, partitions)
  return { ...plan, subtopologies: plan.subtopologies.map(place), repartitionTopics }
}

function checkPlacement(
  plan: TopologyPlan,
  topic: string,
  inheritance: Inheritance,
  counts: ReadonlyMap<string, number>,
): void {
  const { partitioner, inputPartitions, partitions } = inheritance[topic] as InheritedPlacement
  const { applicationId, hashedTopics } = readerOf(plan, topic)
  const remedy = `To reprocess, run \`naru streams reset ${applicationId}\``
  const grown = nodesBefore(plan, topic)
    .flatMap(topicsOf)
    .find((input) => (counts.get(input) ?? 0) > inputPartitions)
  if (partitioner === 'unknown' && grown !== undefined) {
    throw new TopologyError(
      `${grown} has ${counts.get(grown)} partitions, but an earlier release has built its state from ${inputPartitions}, with an unknown partitioner. ${remedy}`,
    )
  }
  const joined = groupOf(plan, topic).find((it) => hashedTopics.includes(it) && !inheritance[it])
  if (joined === undefined || (partitioner === 'murmur2' && inputPartitions === partitions)) return
  throw new TopologyError(
    `${joined} cannot be joined with ${topic}, whose keys stay where an earlier release has built their state. ${remedy}`,
  )
}

export const readerOf = ({ subtopologies }: TopologyPlan, topic: string) =>
  subtopologies.find(({ sourceTopics }) => sourceTopics.includes(topic)) as Subtopology
