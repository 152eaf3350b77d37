/**
 * Decides how an application of a release up to 3ba5e85d3 continues, without I/O. Its stores stay
 * as they are. The repartition topics that it lacks inherit the placement of their keys
 * (topology/inherited-placement.ts), and the watermarks of the inputs whose place they take. See
 * "State of earlier releases" in docs/internals/PARTITION-GROWTH.md.
 */
import type { TaskOffset } from '../processor/ports.ts'
import { mergedTimesOf } from '../processor/watermarks.ts'
import { closure, type InheritedPlacement, topicsOf } from '../topology/graph.ts'
import {
  copiesInput,
  groupOf,
  type Inheritance,
  nodesBefore,
  partitioners,
  readerOf,
} from '../topology/inherited-placement.ts'
import type { TopologyPlan } from '../topology/plan.ts'

/** What the earlier release has left. */
export interface EarlierState {
  /** The partition counts of the inputs, and of the internal topics that exist. */
  readonly counts: ReadonlyMap<string, number>
  readonly offsets: readonly TaskOffset[]
}

export interface PlacedKey {
  readonly partition: number
  readonly key: Buffer | null
}

/** The topics that feed `topic`, also through those that `isAdded`. */
function feedersOf(plan: TopologyPlan, topic: string, isAdded: (topic: string) => boolean) {
  const before = (name: string) => (isAdded(name) ? nodesBefore(plan, name).flatMap(topicsOf) : [])
  return [...closure([topic], before)].filter((name) => !isAdded(name))
}

/** The earlier release has copied an input that had grown to this topic, with the former count. */
const regroupedTopicOf = (plan: TopologyPlan, input: string) =>
  `${readerOf(plan, input).applicationId}-${input}-regrouped-repartition`

/**
 * Where the earlier release has repartitioned one side of a join only to align it with the other,
 * the plan keeps that topic, which has the same records as the one that it would add.
 */
export function withAlignedTopics(
  plan: TopologyPlan,
  exists: (topic: string) => boolean,
): TopologyPlan {
  const names = [...plan.repartitionTopics.keys()].flatMap((topic) => {
    const aligned = topic.replace(/-repartition$/, '-aligned-repartition')
    const isKept = !exists(topic) && exists(aligned) && !plan.repartitionTopics.has(aligned)
    return isKept ? [[topic, aligned] as const] : []
  })
  return names.length === 0 ? plan : plan.rename(new Map(names))
}

/** The topics that the earlier release may have read in place of `feeders`. */
const predecessorsOf = (plan: TopologyPlan, feeders: readonly string[]) =>
  feeders.map((input) => regroupedTopicOf(plan, input))

const lacks =
  (plan: TopologyPlan, { counts }: EarlierState) =>
  (topic: string) =>
    plan.repartitionTopics.has(topic) && !counts.has(topic)

const addedTopicsOf = (plan: TopologyPlan, state: EarlierState) =>
  [...plan.repartitionTopics.keys()].filter(lacks(plan, state))

/** The input topics of which `chooseInheritance` needs a sample. */
export const sampledTopicsOf = (plan: TopologyPlan, state: EarlierState) =>
  new Set(
    addedTopicsOf(plan, state).flatMap((topic) => feedersOf(plan, topic, lacks(plan, state))),
  ).intersection(new Set(plan.inputTopics))

/**
 * By input, the regrouped topic that the plan does without. It cannot if the input reaches the
 * store of a processor directly, so such an application stops.
 */
export function retiredTopicsOf(
  plan: TopologyPlan,
  exists: (topic: string) => boolean,
): Map<string, string> {
  const direct = plan.subtopologies.flatMap(({ directInputs }) => [...directInputs.values()].flat())
  const pairs = plan.inputTopics.map((input) => [input, regroupedTopicOf(plan, input)] as const)
  return new Map(pairs.filter(([input, topic]) => exists(topic) && !direct.includes(input)))
}

/** @param samples Some processed records of each of `sampledTopicsOf`. */
export function chooseInheritance(
  plan: TopologyPlan,
  state: EarlierState,
  samples: ReadonlyMap<string, readonly PlacedKey[]>,
): Inheritance {
  const { counts, offsets } = state
  const isAdded = lacks(plan, state)
  const countsOf = (topics: readonly string[]) => topics.flatMap((it) => counts.get(it) ?? [])
  const placementOf = (topic: string): InheritedPlacement | undefined => {
    const { stores, hashedTopics } = readerOf(plan, topic)
    const [taskCount] = countsOf(stores.map((store) => store.topic))
    if (taskCount === undefined) return undefined
    const group = groupOf(plan, topic)
    const feeders = group.filter(isAdded).flatMap((it) => feedersOf(plan, it, isAdded))
    const internal = [
      ...group.filter((it) => plan.repartitionTopics.has(it)),
      ...predecessorsOf(plan, feeders),
    ]
    const own = offsets.filter((at) => feeders.includes(at.topic))
    const inputPartitions = Math.min(
      taskCount,
      ...countsOf([...feeders, ...internal]),
      ...own.map(({ metadata }) => Number(/ placed=(\d+)/.exec(metadata)?.[1] ?? Infinity)),
    )
    const partitions = countsOf(group)[0] ?? taskCount
    // The other side of the join is placed by murmur2 already, so this one has been too.
    if (group.some((it) => hashedTopics.includes(it) && counts.has(it)))
      return { partitioner: 'murmur2', inputPartitions, partitions, hashesInput: false }
    const isRegrouped = feeders.some((input) => counts.has(regroupedTopicOf(plan, input)))
    const isWindowed = nodesBefore(plan, topic).some(
      (node) => node.kind === 'source' && 'windowBytes' in node.keySerde,
    )
    const keys = feeders.flatMap((input) => samples.get(input) ?? [])
    const found = isWindowed ? 'unknown' : findPartitioner(own, keys, inputPartitions)
    const partitioner = isRegrouped || inputPartitions === 1 ? 'murmur2' : found
    return { partitioner, inputPartitions, partitions, hashesInput: copiesInput(plan, topic) }
  }
  return Object.fromEntries(
    addedTopicsOf(plan, state).flatMap((topic) => {
      const placement = placementOf(topic)
      return placement === undefined ? [] : [[topic, placement]]
    }),
  )
}

/**
 * Each task has committed a bit for every partitioner that explained all of its keys, unless all
 * did, or the application had declared a custom one. Only the sample tells those two cases apart.
 */
function findPartitioner(
  offsets: readonly TaskOffset[],
  sample: readonly PlacedKey[],
  count: number,
): InheritedPlacement['partitioner'] {
  const names = Object.keys(partitioners) as (keyof typeof partitioners)[]
  const bitSets = offsets.flatMap(({ metadata }) => / partitioners=(\d+)/.exec(metadata)?.[1] ?? [])
  if (bitSets.length > 0)
    return names.find((_, bit) => bitSets.every((bits) => Number(bits) & (1 << bit))) ?? 'unknown'
  if (sample.length === 0 && offsets.some(({ offset }) => offset > 0n)) return 'unknown'
  // librdkafka sends an empty key to a random partition.
  const fits = (name: (typeof names)[number]) =>
    sample.every(
      ({ key, partition }) => !key?.length || partitioners[name](key, count) === partition,
    )
  return names.find(fits) ?? 'unknown'
}

/**
 * The first offsets of the inherited topics that have none. Their metadata has the event time that
 * the task with the state had reached, so that it does not open its closed windows again.
 */
export function firstOffsetsOf(
  plan: TopologyPlan,
  inheritance: Inheritance,
  offsets: readonly TaskOffset[],
): TaskOffset[] {
  return Object.entries(inheritance).flatMap(([topic, { partitions }]) => {
    if (!plan.repartitionTopics.has(topic) || offsets.some((at) => at.topic === topic)) return []
    const feeders = feedersOf(plan, topic, (name) => Object.hasOwn(inheritance, name))
    const former = [...feeders, ...predecessorsOf(plan, feeders)]
    return Array.from({ length: partitions }, (_, partition) => {
      const own = offsets.filter((at) => at.partition === partition && former.includes(at.topic))
      const metadata = mergedTimesOf(own.map((at) => at.metadata))
      return { topic, partition, offset: 0n, metadata }
    })
  })
}
