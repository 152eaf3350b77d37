/**
 * Decides which *reroutes* an application needs: repartition topics that it adds to its declared
 * topology. It *regroups* an input that has more partitions than its state was built for, and
 * *gathers* the output of an ordered sink whose records have *scattered* to the partitions of other
 * tasks. The existence of the topic is the only record of such a decision. See topology/reroutes.ts
 * and docs/internals/PARTITION-GROWTH.md.
 */
import { MisplacedKeyError, TopologyError } from '../errors.ts'
import { isCheckedTable, isPlacedByMurmur2, placedCountOf } from '../processor/key-placement.ts'
import { closure, storesOf, topicsOf } from '../topology/graph.ts'
import type { Subtopology, TopologyPlan } from '../topology/plan.ts'
import { gatheredTopicOf, isOrderedInPlace, regroupedTopicOf } from '../topology/reroutes.ts'

export interface ApplicationState {
  /** The partition counts of the inputs, and of the reroutes and changelogs that exist. */
  readonly counts: ReadonlyMap<string, number>
  readonly offsets: readonly { topic: string; partition: number; metadata: string | null }[]
  /** The sinks that have failed to stay within the partitions of their tasks. */
  readonly scatteredSinks: ReadonlySet<string>
  readonly watermarks: boolean
}

const changelogOf = ({ stores }: Subtopology) => stores.find((it) => it.changelogConfig)?.topic

/** One changelog of each sub-topology that has any. */
export const changelogsOf = ({ subtopologies }: TopologyPlan) =>
  subtopologies.flatMap((subtopology) => changelogOf(subtopology) ?? [])

const statefulInputsOf = (subtopology: Subtopology) =>
  changelogOf(subtopology) === undefined
    ? []
    : subtopology.sourceTopics.filter((topic) => !subtopology.repartitionTopics.includes(topic))

const inPlaceSinksOf = ({ nodes }: Subtopology) =>
  nodes.filter((node) => node.kind === 'sink' && isOrderedInPlace(node, nodes))

/** The topics that reroutes can add to a plan. One that exists is in use until a reset. */
export function rerouteTopicsOf({ subtopologies }: TopologyPlan): string[] {
  return subtopologies.flatMap((subtopology) =>
    [
      ...statefulInputsOf(subtopology).map(regroupedTopicOf),
      ...inPlaceSinksOf(subtopology).map(({ name }) => gatheredTopicOf(name)),
    ].map((topic) => `${subtopology.applicationId}-${topic}`),
  )
}

/** @throws TopologyError if an input has grown, and its keys cannot be brought to their state. */
export function rerouted(plan: TopologyPlan, state: ApplicationState): TopologyPlan {
  const chosen = new Map<string, number | undefined>()
  for (const subtopology of plan.subtopologies) {
    const exists = (topic: string) => state.counts.has(`${subtopology.applicationId}-${topic}`)
    for (const { name } of inPlaceSinksOf(subtopology)) {
      const topic = gatheredTopicOf(name)
      if (exists(topic) || state.scatteredSinks.has(name)) chosen.set(topic, undefined)
    }
    for (const input of statefulInputsOf(subtopology)) {
      const topic = regroupedTopicOf(input)
      const count = exists(topic) ? undefined : formerCountOf(input, subtopology, state)
      if (count !== undefined) checkRegroupable(input, count, subtopology, state)
      if (count !== undefined || exists(topic)) chosen.set(topic, count)
    }
  }
  return chosen.size === 0 ? plan : plan.reroute(chosen)
}

/** The partition count for which the state was built, if the input has more now. */
function formerCountOf(input: string, subtopology: Subtopology, state: ApplicationState) {
  const count = state.counts.get(input) as number
  const tasks = state.counts.get(changelogOf(subtopology) as string) ?? Infinity
  const own = state.offsets.filter(({ topic }) => topic === input)
  const former = Math.min(tasks, ...own.map(({ metadata }) => placedCountOf(metadata ?? '')))
  return former < count ? former : undefined
}

function checkRegroupable(
  input: string,
  count: number,
  subtopology: Subtopology,
  { counts, offsets, watermarks }: ApplicationState,
): void {
  const sources = subtopology.nodes.filter((node) => topicsOf(node).includes(input))
  const metadata = offsets.flatMap((it) => (it.topic === input ? (it.metadata ?? '') : []))
  const isChecked = subtopology.upsertTopics.includes(input)
    ? metadata.every(isCheckedTable)
    : subtopology.keyedGroups.flat().includes(input)
  const isHashed = isChecked && metadata.every(isPlacedByMurmur2)
  // The partitioner matters only if the input's own records reach a store. An input can also just
  // share its tasks with the state of another, as in a merge.
  const reachesState = closure(sources, ({ name }) =>
    subtopology.nodes.filter(({ parents }) => parents.some((it) => it === name)),
  )
    .values()
    .some((node) => storesOf(node).length > 0)
  const obstacle = [
    count > 1 &&
      !isHashed &&
      reachesState &&
      'its keys are not known to have been partitioned by murmur2',
    sources.flatMap(topicsOf).length > 1 && 'it shares a source, or has several',
    !watermarks && 'watermarks are disabled',
  ].find(Boolean)
  if (!obstacle) return
  const problem = `${input} has ${counts.get(input)} partitions, but its state has ${count}, and ${obstacle}`
  // A reset alone would not help, because the records of a key are still in two partitions.
  throw new TopologyError(
    `${problem}. Set hasMixedPartitioners on its source, and then run \`naru streams reset ${subtopology.applicationId}\``,
    { cause: new MisplacedKeyError(problem) },
  )
}
