/**
 * Configures a share group before a worker joins it. A queue has defaults that suit jobs, such as
 * starting at the first record and having a dead-letter topic. Naru's brokers apply those
 * themselves. With Apache Kafka, the client sets the ones that the cluster supports, and reports
 * the features that are missing.
 */
import {
  configSources,
  deadLetterTopicConfigs,
  defaultDeadLetterTopic,
  kafkaErrors,
  queueDefaults,
} from '@naru/model'
import { apis } from '@naru/protocol'
import { findGroup, withCoordinator } from '../admin/describe-group.ts'
import type { Cluster } from '../cluster.ts'
import { checkErrorCode, NaruError } from '../errors.ts'
import { describeGroupConfigs, setGroupConfigs } from './group-configs.ts'
import { initOffsetReset } from './offset-reset.ts'
import { type WorkerConfigOptions, workerConfigsOf } from './worker-configs.ts'

/** Kafka's `share.version` with dead-letter topics (KIP-1191). */
const deadLettersLevel = 2
const topicKey = 'errors.deadletterqueue.topic.name'
const offsetResetKey = 'share.auto.offset.reset'
const missingFeatures = [
  'a failed job has no backoff, and its dead letter lacks the error',
  'retention.ms deletes unfinished jobs',
  'a shutdown or a RetryError costs an attempt, and a change of leader aborts the running jobs',
  'a job that is delayed or waits for a retry stays with a worker, which can stall its partition, and a retry comes early if that worker stops',
]

export async function setUpQueue(
  cluster: Cluster,
  options: WorkerConfigOptions & { readonly autoOffsetReset?: string | undefined },
): Promise<void> {
  const { groupId, autoOffsetReset } = options
  if (autoOffsetReset !== undefined) await initOffsetReset(cluster, groupId, autoOffsetReset)
  const levels = await cluster.retry(async () => {
    const connection = await cluster.broker(await cluster.coordinatorOf(groupId))
    connection.versionOf(apis.shareFetch)
    return {
      naru: connection.featureLevel('naru.version'),
      share: connection.featureLevel('share.version'),
    }
  })
  if (levels.naru > 0) return
  const missing = [...missingFeatures]
  try {
    const hasDeadLetters = await configure(cluster, options, levels.share >= deadLettersLevel)
    if (!hasDeadLetters)
      missing.unshift('the group has no dead-letter topic, so it discards failed jobs')
  } catch (error) {
    if (!NaruError.is(error) || error.kafka === undefined || error.isRetriable) throw error
    missing.unshift(
      `the group could not be set up, and may skip or discard jobs (${error.message})`,
    )
  }
  const message = `With Apache Kafka, ${missing.join('; ')}`
  cluster.report('membership', new NaruError('NARU_UNSUPPORTED', message), groupId)
}

/**
 * Gives a new group those defaults of a queue that the cluster knows, where it has no config yet.
 * Resolves with whether the group has a dead-letter topic.
 */
async function configure(
  cluster: Cluster,
  options: WorkerConfigOptions,
  supportsDeadLetters: boolean,
) {
  const { groupId } = options
  const set = (values: Record<string, string>) =>
    withCoordinator(cluster, groupId, (connection) => setGroupConfigs(connection, groupId, values))
  const configs = await withCoordinator(cluster, groupId, (connection) =>
    describeGroupConfigs(connection, groupId, null),
  )
  const hasTopic = configs.some(({ name, value }) => name === topicKey && value)
  if ((await findGroup(cluster, groupId)) !== undefined) return hasTopic
  const unset = configs.filter(({ configSource }) => configSource === configSources.default)
  const isUnset = (key: string) => unset.some(({ name }) => name === key)
  if (isUnset(offsetResetKey)) await initOffsetReset(cluster, groupId, 'earliest')
  const defaults = Object.entries(queueDefaults).filter(
    ([key]) => isUnset(key) && key !== offsetResetKey && !(key in workerConfigsOf(options)),
  )
  if (defaults.length > 0) await set(Object.fromEntries(defaults))
  if (!supportsDeadLetters || !isUnset(topicKey)) return hasTopic
  const topic = defaultDeadLetterTopic(groupId)
  await createDeadLetterTopic(cluster, topic)
  await set({ [topicKey]: topic })
  return true
}

async function createDeadLetterTopic(cluster: Cluster, name: string): Promise<void> {
  const configs = Object.entries(deadLetterTopicConfigs).map(([key, value]) => ({
    name: key,
    value,
  }))
  const { topics } = await cluster.sendToAnyBroker(apis.createTopics, {
    topics: [{ name, numPartitions: 1, replicationFactor: -1, assignments: [], configs }],
    timeoutMs: cluster.retryTimeoutMs,
    validateOnly: false,
  })
  const { errorCode = -1, errorMessage: message } = topics[0] ?? {}
  if (errorCode !== kafkaErrors.TOPIC_ALREADY_EXISTS.code)
    checkErrorCode(errorCode, `create topic ${name}`, { message })
  await cluster.topic(name, { forceRefresh: true })
}
