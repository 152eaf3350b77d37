/**
 * Creates an application's changelog and repartition topics, and checks that the existing ones
 * still fit its topology, by its manifest (manifest.ts). State is *orphaned* if the topology no
 * longer uses its topic, as after a store was renamed.
 */
import { type Client, NaruError, type TopicView } from '@naru/client'
import { kafkaErrors } from '@naru/model'
import { TopologyError } from '../errors.ts'
import { type InternalTopic, noRetention, type TopologyPlan } from '../topology/plan.ts'
import type { StreamsConfig } from './config.ts'
import { ignoring } from './failures.ts'
import {
  isRepartitionContent,
  type Layout,
  layoutKey,
  type Manifest,
  manifestTopicOf,
  repartitionContent,
  retiredContent,
  updateManifest,
} from './manifest.ts'

/**
 * Creates the internal topics that are new, and records them in the manifest.
 * @param counts The partition counts of the input topics.
 * @throws TopologyError if existing state would be misread or orphaned, or has been deleted.
 */
export async function ensureInternalTopics(
  client: Client,
  plan: TopologyPlan,
  topics: readonly InternalTopic[],
  counts: ReadonlyMap<string, number>,
  { manifest, isMarked, isEarlier }: Layout,
  config: StreamsConfig,
): Promise<{ manifestId: string; views: TopicView[] }> {
  const { applicationId } = config
  const names = topics.map(({ name }) => name)
  const unused = [...manifest].filter(([name]) => !names.includes(name))
  for (const name of names) {
    checkContent(manifest, name, contentOf(plan, name), config)
    checkInputCounts(manifest, name, inputCountsOf(plan, name, counts), config)
  }
  await checkOrphans(
    client,
    unused.flatMap(([name, { exists, content }]) =>
      exists && content !== retiredContent ? name : [],
    ),
    config,
  )

  const { topicId: manifestId } = await ensureTopic(client, config, {
    name: manifestTopicOf(applicationId),
    partitions: 1,
    config: { 'cleanup.policy': 'compact' },
  })
  const added: string[] = []
  for (const name of names) {
    const created = manifest.get(name)?.created
    if (created?.manifestId === manifestId)
      await checkNotDeleted(client, name, created.topicId, config)
    else added.push(name)
  }
  // List new topics before creating them, so that a reset finds them even after a crash.
  await updateManifest(client, applicationId, [
    ...(isMarked || isEarlier ? [] : [[layoutKey, { content: 'layout' }] as const]),
    ...added.map((name) => [name, { content: contentOf(plan, name) }] as const),
    ...unused.filter(([, { exists }]) => !exists).map(([name]) => [name, null] as const),
  ])
  const views = await Promise.all(topics.map((topic) => ensureTopic(client, config, topic)))
  await updateManifest(
    client,
    applicationId,
    views
      .filter(({ name }) => added.includes(name))
      .map(({ name, topicId }) => [
        name,
        {
          content: contentOf(plan, name),
          inputCounts: inputCountsOf(plan, name, counts),
          created: { topicId, manifestId },
        },
      ]),
  )
  return { manifestId, views }
}

function contentOf({ subtopologies }: TopologyPlan, topic: string): string {
  const store = subtopologies.flatMap(({ stores }) => stores).find((entry) => entry.topic === topic)
  if (store === undefined) return repartitionContent
  // An aggregate's keys have only the start of their window, so another size would misread them.
  // The size of a join's window may change, because its stores are keyed by record time.
  const isSized = store.kind === 'window' && !store.retainDuplicates
  return isSized ? `windows of ${store.windowSizeMs} ms` : `a ${store.kind} store`
}

const resetHint = (applicationId: string) => `run \`naru streams reset ${applicationId}\``

function inputCountsOf(
  { subtopologies }: TopologyPlan,
  changelog: string,
  counts: ReadonlyMap<string, number>,
) {
  const inputs = subtopologies.flatMap(({ directInputs }) => directInputs.get(changelog) ?? [])
  return Object.fromEntries(inputs.map((input) => [input, counts.get(input)]))
}

/** With more partitions, an input would bring keys to other tasks than those with their state. */
function checkInputCounts(
  manifest: Manifest,
  topic: string,
  current: Readonly<Record<string, number | undefined>>,
  { applicationId }: StreamsConfig,
): void {
  const entry = manifest.get(topic)
  for (const [input, count] of Object.entries((entry?.exists && entry.inputCounts) || {})) {
    if (!Object.hasOwn(current, input) || current[input] === count) continue
    throw new TopologyError(
      `${input} has ${current[input]} partitions, but the state in ${topic} was built from ${count}. Repartition it before the processor with that store, and ${resetHint(applicationId)}`,
    )
  }
}

function checkContent(
  manifest: Manifest,
  topic: string,
  content: string,
  { applicationId }: StreamsConfig,
): void {
  const entry = manifest.get(topic)
  if (!entry?.exists || entry.content === content) return
  if (isRepartitionContent(entry.content) && isRepartitionContent(content)) return
  throw new TopologyError(
    `${topic} holds ${entry.content}, expected ${content}. To reprocess, ${resetHint(applicationId)}`,
  )
}

/** An empty replacement would lose the effects of all input below the committed offsets. */
async function checkNotDeleted(
  { admin }: Client,
  topic: string,
  topicId: string,
  { applicationId }: StreamsConfig,
): Promise<void> {
  const view = await admin
    .describeTopic(topic)
    .catch(ignoring(kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION))
  if (view?.topicId === topicId) return
  const remedy = `To continue without its data, delete topic ${manifestTopicOf(applicationId)}`
  throw new TopologyError(
    `Internal topic ${topic} was deleted. To reprocess, ${resetHint(applicationId)}. ${remedy}`,
  )
}

/** A store that is restored from a changelog without its first records silently lacks keys. */
async function checkNotTrimmed(
  client: Client,
  { applicationId }: StreamsConfig,
  { name, config }: InternalTopic,
): Promise<void> {
  if (config['cleanup.policy'] !== 'compact') return
  const starts = await client.offsets(name, 'earliest')
  if (starts.values().every((start) => start === 0n)) return
  // Compaction can raise the start offset too, so only the policy `delete` indicates a loss.
  const actual = await client.admin
    .describeTopicConfigs(name)
    .catch(ignoring(kafkaErrors.TOPIC_AUTHORIZATION_FAILED))
  const policy = actual?.find((entry) => entry.name === 'cleanup.policy')?.value
  if (!policy?.includes('delete')) return
  const remedy = 'To continue without them, set cleanup.policy=compact'
  throw new TopologyError(
    `Internal topic ${name} has lost records: its cleanup.policy must be compact, got ${policy}. To reprocess, ${resetHint(applicationId)}. ${remedy}`,
  )
}

/** Ignores topics that were never written, such as those of an upgrade that the group rejected. */
async function checkOrphans(
  client: Client,
  unused: readonly string[],
  { applicationId, allowOrphanedState, logger }: StreamsConfig,
): Promise<void> {
  const ends = await Promise.all(unused.map((topic) => client.offsets(topic, 'latest')))
  const topics = unused
    .filter((_, index) => ends[index]?.values().some((end) => end > 0n))
    .join(', ')
  if (topics === '') return
  if (!allowOrphanedState) {
    const remedy = `Keep the former names, set allowOrphanedState, or ${resetHint(applicationId)}`
    throw new TopologyError(`The topology would orphan the state in ${topics}. ${remedy}`)
  }
  logger.warn('streams-orphaned-state', { topics })
}

/** Turns off retention in an existing topic. One that was created by hand may expire state. */
async function ensureRetention(
  { admin }: Client,
  { logger }: StreamsConfig,
  { name: topic, config }: InternalTopic,
): Promise<void> {
  let wanted = Object.entries(config).filter(([name]) => name in noRetention)
  if (wanted.length === 0) return
  try {
    const actual = await admin.describeTopicConfigs(topic)
    const current = new Map(actual.map(({ name, value }) => [name, value]))
    wanted = wanted.filter(([name, value]) => current.get(name) !== value)
    if (wanted.length === 0) return
    await admin.alterTopicConfigs(topic, Object.fromEntries(wanted))
    logger.info('streams-retention-changed', { topic, configs: Object.fromEntries(wanted) })
  } catch (err) {
    if (!NaruError.is(err)) throw err
    const configs = wanted.map((entry) => entry.join('=')).join(', ')
    const reason = `Brokers may delete live records of ${topic} unless it has ${configs}`
    logger.warn('streams-retention-unsafe', { topic, reason, err })
  }
}

async function ensureTopic(
  client: Client,
  config: StreamsConfig,
  topic: InternalTopic,
): Promise<TopicView> {
  const { admin } = client
  const { applicationId, replicationFactor: replicas } = config
  const { name, partitions, config: configs } = topic
  if ((await admin.findTopic(name)) === undefined) {
    await admin
      .createTopic(name, { partitions, replicas, configs })
      .catch(ignoring(kafkaErrors.TOPIC_ALREADY_EXISTS))
  } else {
    await checkNotTrimmed(client, config, topic)
    await ensureRetention(client, config, topic)
  }
  const view = await admin.describeTopic(name)
  if (view.partitions.length === partitions) return view
  if (topic.mayGrow && view.partitions.length < partitions) {
    // Another instance may have been first.
    await admin.createPartitions(name, partitions).catch(ignoring(kafkaErrors.INVALID_PARTITIONS))
    return admin.describeTopic(name)
  }
  throw new TopologyError(
    `${name} has ${view.partitions.length} partitions, expected ${partitions}. To reprocess, ${resetHint(applicationId)}`,
  )
}
