/** Validates a topology against the cluster, and creates its internal topics. */
import type { Client, TopicPartition, TopicView } from '@naru/client'
import { kafkaErrors } from '@naru/model'
import { TopologyError } from '../errors.ts'
import {
  type InternalTopic,
  resolvePartitions,
  type Subtopology,
  type TopologyPlan,
} from '../topology/plan.ts'
import type { AssignableTask } from './assignor.ts'
import type { StreamsConfig } from './config.ts'
import { ignoring, StaleAssignmentError } from './failures.ts'
import { addToManifest, manifestTopicOf, readManifest } from './manifest.ts'

export interface TaskSpec extends AssignableTask {
  readonly subtopology: Subtopology
  readonly partition: number
  readonly inputs: readonly TopicPartition[]
}

/** A topology bound to the topics of a cluster. */
export interface Deployment {
  readonly plan: TopologyPlan
  readonly tasks: readonly TaskSpec[]
  /** The input, global and internal topics. */
  readonly topics: ReadonlyMap<string, TopicView>
  /** Changes when the application is reset. */
  readonly incarnation: string
}

/** @throws TopologyError if the topology does not fit its inputs or its existing state. */
export async function deploy(
  client: Client,
  plan: TopologyPlan,
  config: StreamsConfig,
): Promise<Deployment> {
  const { applicationId, deadLetterTopic = [] } = config
  const topics = await describeInputs(client, plan)
  const countOf = (topic: string) => topics.get(topic)?.partitions.length ?? 0
  const layout = resolvePartitions(
    plan,
    new Map(plan.inputTopics.map((name) => [name, countOf(name)])),
  )
  const manifest = await readManifest(client, applicationId)
  const contents = new Map(layout.internalTopics.map(({ name }) => [name, contentOf(plan, name)]))
  checkCompatible(manifest, contents, config)

  const { topicId: incarnation } = await ensureTopic(client, config, {
    name: manifestTopicOf(applicationId),
    partitions: 1,
    config: { 'cleanup.policy': 'compact' },
  })
  await addToManifest(
    client,
    applicationId,
    [...contents].filter(([name]) => !manifest.has(name)),
  )
  const internal = layout.internalTopics.map((topic) => ensureTopic(client, config, topic))
  for (const view of await Promise.all(internal)) topics.set(view.name, view)
  const outputs = plan.subtopologies.flatMap(({ sinkTopics }) => sinkTopics).concat(deadLetterTopic)
  await Promise.all(outputs.map((topic) => client.topic(topic)))

  const tasks = plan.subtopologies.flatMap((subtopology) =>
    Array.from({ length: layout.taskCounts[subtopology.id] ?? 0 }, (_, partition) => ({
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
  return { plan, tasks, topics, incarnation }
}

/** @throws StaleAssignmentError if a topic has grown or was created again. */
export async function checkUnchanged(client: Client, { topics }: Deployment): Promise<void> {
  for (const { name, topicId, partitions } of topics.values()) {
    const current = await client.admin.describeTopic(name)
    if (current.topicId !== topicId || current.partitions.length > partitions.length) {
      throw new StaleAssignmentError(`The partitions of ${name} have changed`)
    }
  }
}

async function describeInputs(client: Client, { inputTopics, globalStores }: TopologyPlan) {
  const topics = new Map<string, TopicView>()
  for (const name of [...inputTopics, ...globalStores.map(({ topic }) => topic)]) {
    if (topics.has(name))
      throw new TopologyError(
        `The topic of a global table must have no other source, but ${name} has`,
      )
    const view = await client.admin
      .describeTopic(name)
      .catch(ignoring(kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION))
    if (view === undefined) throw new TopologyError(`Input topic ${name} does not exist`)
    topics.set(name, view)
  }
  return topics
}

function contentOf({ subtopologies }: TopologyPlan, topic: string): string {
  const store = subtopologies.flatMap(({ stores }) => stores).find((entry) => entry.topic === topic)
  if (store === undefined) return 'repartitioned records'
  // The key of an aggregate has only its window's start. Join buffers are keyed by record time.
  const isSized = store.kind === 'window' && !store.retainDuplicates
  return isSized ? `windows of ${store.windowSizeMs} ms` : `a ${store.kind} store`
}

const resetHint = (applicationId: string) => `run \`naru streams reset ${applicationId}\``

function checkCompatible(
  existing: ReadonlyMap<string, string>,
  planned: ReadonlyMap<string, string>,
  { applicationId, allowOrphanedState, logger }: StreamsConfig,
): void {
  for (const [topic, content] of planned) {
    if ((existing.get(topic) ?? content) === content) continue
    throw new TopologyError(
      `${topic} holds ${existing.get(topic)}, expected ${content}. To reprocess, ${resetHint(applicationId)}`,
    )
  }
  const topics = [...existing.keys()].filter((topic) => !planned.has(topic)).join(', ')
  if (topics === '') return
  if (!allowOrphanedState) {
    const remedy = `Keep the former names, set allowOrphanedState, or ${resetHint(applicationId)}`
    throw new TopologyError(`The topology would orphan the state in ${topics}. ${remedy}`)
  }
  logger.warn('streams-orphaned-state', { topics })
}

async function ensureTopic(
  { admin }: Client,
  { applicationId, replicationFactor: replicas }: StreamsConfig,
  { name, partitions, config: configs }: InternalTopic,
): Promise<TopicView> {
  if ((await admin.findTopic(name)) === undefined) {
    await admin
      .createTopic(name, { partitions, replicas, configs })
      .catch(ignoring(kafkaErrors.TOPIC_ALREADY_EXISTS))
  }
  const view = await admin.describeTopic(name)
  if (view.partitions.length === partitions) return view
  throw new TopologyError(
    `${name} has ${view.partitions.length} partitions, expected ${partitions}. To reprocess, ${resetHint(applicationId)}`,
  )
}
