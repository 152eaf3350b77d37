/**
 * Validates a topology against the cluster, creates its internal topics, and lists its tasks. The
 * result, a *deployment*, is valid only while the topics stay as they were. Its plan may have
 * reroutes (topology/reroutes.ts).
 */
import type { Client, TopicPartition, TopicView } from '@naru/client'
import { kafkaErrors } from '@naru/model'
import { TopologyError } from '../errors.ts'
import { withInheritance } from '../topology/inherited-placement.ts'
import {
  orderedOutputsOf,
  type PartitionLayout,
  resolvePartitions,
  type Subtopology,
  type TopologyPlan,
} from '../topology/plan.ts'
import { isGatheredTopic } from '../topology/reroutes.ts'
import type { AssignableTask } from './assignor.ts'
import { rerouted, rerouteTopicsOf } from './choose-reroutes.ts'
import type { StreamsConfig } from './config.ts'
import { withAlignedTopics } from './earlier-layout.ts'
import { ignoring, StaleAssignmentError } from './failures.ts'
import { findInputChanges } from './input-changes.ts'
import { ensureInternalTopics } from './internal-topics.ts'
import { type Layout, lacksBlocks, readLayout, updateOutputCounts } from './manifest.ts'
import { beginMigration, finishMigration } from './migration.ts'
import type { TopicLimits } from './topic-limits.ts'

const ignoreMissing = ignoring(kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION)

export interface TaskSpec extends AssignableTask {
  readonly subtopology: Subtopology
  readonly partition: number
  readonly inputs: readonly TopicPartition[]
}

/** A topology bound to the topics of a cluster. */
export interface Deployment {
  /** The plan that runs: `declaredPlan` with its reroutes. */
  readonly plan: TopologyPlan
  readonly declaredPlan: TopologyPlan
  /** The outputs that have one task for each partition. */
  readonly gatheredOutputs: readonly TopicView[]
  readonly tasks: readonly TaskSpec[]
  /** The input, global and internal topics. */
  readonly topics: ReadonlyMap<string, TopicView>
  /** What the topics that tasks write accept. */
  readonly limits: TopicLimits
  /** The input topics that were deleted and created again since tasks last read them. */
  readonly recreatedInputs: ReadonlySet<string>
  /** The partition count of each input topic when the application first read it. */
  readonly initialCounts: ReadonlyMap<string, number>
  /** How many partitions are written of each output of a sink with `keepsPartitions`. */
  readonly outputCounts: ReadonlyMap<string, number>
  /** Whether the manifest still lets an earlier release read the repartition topics. */
  readonly lacksBlocks: boolean
  /** Changes when the application is reset. */
  readonly incarnation: string
}

/** @throws TopologyError if the topology does not fit its inputs or its existing state. */
export async function deploy(
  client: Client,
  declaredPlan: TopologyPlan,
  config: StreamsConfig,
  limits: TopicLimits,
  scatteredSinks: ReadonlySet<string>,
  inputClient = client,
): Promise<Deployment> {
  const topics = await describeInputs(client, declaredPlan)
  const { applicationId } = config
  const countOf = (topic: string) => topics.get(topic)?.partitions.length ?? 0
  const counts = new Map(declaredPlan.inputTopics.map((name) => [name, countOf(name)]))
  const listed = await readLayout(client, applicationId)
  const routed = withAlignedTopics(
    await withReroutes(client, declaredPlan, scatteredSinks),
    (topic) => listed.manifest.get(topic)?.exists === true,
  )
  const stored = await beginMigration(client, inputClient, routed, counts, applicationId, listed)
  const plan = withInheritance(routed, stored.inheritance ?? {}, counts)
  const sideOutputs = (['deadLetterTopic', 'lateRecordTopic'] as const).flatMap((option) => {
    const topic = config[option]
    if (topic === undefined || !plan.inputTopics.includes(topic)) return topic ?? []
    throw new TopologyError(`${option} must not be an input topic, got ${topic}`)
  })
  for (const name of plan.repartitionTopics.keys()) {
    const existing = await client.admin.findTopic(name)
    if (existing !== undefined) counts.set(name, existing.partitions.length)
  }
  const create = config.producer?.allowAutoTopicCreation ?? true
  const requireOutput = (name: string) =>
    requireTopic('Output', name, client.topic(name, { create }))
  const outputCounts = await keptCountsOf(plan, stored, requireOutput)
  const orderedOutputs = orderedOutputsOf(plan)
  const gatheredOutputs: TopicView[] = []
  for (const [topic, name] of orderedOutputs) {
    const view = await requireOutput(name)
    if (!counts.has(name)) counts.set(name, outputCounts.get(name) ?? view.partitions.length)
    if (isGatheredTopic(topic)) gatheredOutputs.push(view)
  }
  const layout = resolvePartitions(plan, counts)
  const wanted = layout.internalTopics.map(async (topic) => {
    const output = counts.has(topic.name) ? undefined : orderedOutputs.get(topic.name)
    if (output === undefined) return topic
    return { ...topic, config: { ...topic.config, ...(await limitsOf(client, output)) } }
  })
  const internal = await ensureInternalTopics(
    client,
    plan,
    await Promise.all(wanted),
    counts,
    stored,
    config,
  )
  if (stored.isEarlier) await finishMigration(client, plan, stored, applicationId)
  const unlisted = [...outputCounts].filter(([name, it]) => it !== stored.outputCounts.get(name))
  if (unlisted.length > 0) await updateOutputCounts(client, applicationId, unlisted)
  for (const view of internal.views) topics.set(view.name, view)
  const outputs = plan.subtopologies.flatMap(({ sinkTopics }) => sinkTopics).concat(sideOutputs)
  await Promise.all(outputs.map(requireOutput))
  await limits.load(client, new Set([...outputs, ...internal.views.map(({ name }) => name)]))

  const tasks = tasksOf(plan, layout, countOf)
  const { manifestId: incarnation } = internal
  const inputs = plan.inputTopics.map((name) => topics.get(name) as TopicView)
  const inputChanges = await findInputChanges(client, applicationId, incarnation, inputs)
  const found = {
    ...inputChanges,
    outputCounts,
    lacksBlocks: lacksBlocks(stored.manifest),
    incarnation,
  }
  return { plan, declaredPlan, gatheredOutputs, tasks, topics, limits, ...found }
}

function tasksOf(
  { subtopologies }: TopologyPlan,
  { taskCounts }: PartitionLayout,
  countOf: (topic: string) => number,
): TaskSpec[] {
  return subtopologies.flatMap((subtopology) =>
    Array.from({ length: taskCounts[subtopology.id] ?? 0 }, (_, partition) => ({
      id: `${subtopology.id}_${partition}`,
      subtopologyId: subtopology.id,
      hasChangelog: subtopology.stores.some((store) => store.changelogConfig !== undefined),
      subtopology,
      partition,
      inputs: subtopology.sourceTopics
        .filter((topic) => partition < countOf(topic))
        .map((topic) => ({ topic, partition })),
    })),
  )
}

/** The partition counts with which the sinks that have `keepsPartitions` write. */
async function keptCountsOf(
  { subtopologies }: TopologyPlan,
  { outputCounts }: Layout,
  describe: (topic: string) => Promise<TopicView>,
): Promise<Map<string, number>> {
  const counts = new Map<string, number>()
  const sinks = subtopologies.flatMap(({ nodes }) => nodes).filter((node) => node.kind === 'sink')
  for (const { topic, keepsPartitions, isRepartition } of sinks) {
    if (!keepsPartitions || isRepartition || typeof topic !== 'string') continue
    const { length } = (await describe(topic)).partitions
    counts.set(topic, Math.min(length, outputCounts.get(topic) ?? length))
  }
  return counts
}

async function withReroutes(
  { admin }: Client,
  plan: TopologyPlan,
  scatteredSinks: ReadonlySet<string>,
): Promise<TopologyPlan> {
  const names = rerouteTopicsOf(plan).filter(isTopicName)
  const views = await Promise.all(names.map((name) => admin.findTopic(name)))
  return rerouted(plan, new Set(views.flatMap((view) => view?.name ?? [])), scatteredSinks)
}

const isTopicName = (name: string) => name.length <= 249

/** @throws StaleAssignmentError if another instance has added a reroute. */
export async function checkNoReroutes({ admin }: Client, deployment: Deployment): Promise<void> {
  for (const name of rerouteTopicsOf(deployment.declaredPlan).filter(isTopicName)) {
    if (deployment.topics.has(name) || (await admin.findTopic(name)) === undefined) continue
    throw new StaleAssignmentError(`Another instance has added the topic ${name}`)
  }
}

/** @throws StaleAssignmentError if a topic has grown, was deleted or was created again. */
export async function checkUnchanged(client: Client, topics: Iterable<TopicView>): Promise<void> {
  const check = async ({ name, topicId, partitions }: TopicView) => {
    const current = await client.admin.describeTopic(name).catch(ignoreMissing)
    if (current?.topicId !== topicId || current.partitions.length > partitions.length) {
      throw new StaleAssignmentError(`The partitions of ${name} have changed`)
    }
  }
  await Promise.all([...topics].map(check))
}

/**
 * The topics that are checked for new partitions before each commit: the ordered outputs, and the
 * inputs of tasks that keep state or follow event time. If a new input partition went unnoticed,
 * windows would close without its records, and keys would move away from a processor's state.
 */
export function guardedTopicsOf({ plan, topics, gatheredOutputs }: Deployment): TopicView[] {
  return plan.subtopologies
    .filter(({ time, stores }) => time !== undefined || stores.length > 0)
    .flatMap(({ sourceTopics }) => sourceTopics)
    .flatMap((topic) => (plan.inputTopics.includes(topic) ? (topics.get(topic) ?? []) : []))
    .concat(gatheredOutputs)
}

/** The configs with which a topic on the way to `output` accepts the same records. */
async function limitsOf({ admin }: Client, output: string): Promise<Record<string, string>> {
  const names = ['max.message.bytes', 'message.timestamp.after.max.ms']
  const configs = await admin
    .describeTopicConfigs(output)
    .catch(ignoring(kafkaErrors.TOPIC_AUTHORIZATION_FAILED))
  return Object.fromEntries(
    (configs ?? []).flatMap(({ name, value }) =>
      names.includes(name) && value ? [[name, value]] : [],
    ),
  )
}

async function describeInputs(client: Client, { inputTopics, globalStores }: TopologyPlan) {
  const topics = new Map<string, TopicView>()
  for (const name of [...inputTopics, ...globalStores.map(({ topic }) => topic)]) {
    if (topics.has(name))
      throw new TopologyError(
        `The topic of a global table must have no other source, but ${name} has`,
      )
    topics.set(name, await requireTopic('Input', name, client.admin.describeTopic(name)))
  }
  return topics
}

async function requireTopic(role: 'Input' | 'Output', name: string, lookup: Promise<TopicView>) {
  const view = await lookup.catch(ignoreMissing)
  if (view === undefined) throw new TopologyError(`${role} topic ${name} does not exist`)
  return view
}
