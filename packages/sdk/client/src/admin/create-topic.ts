import { countHosts, kafkaErrors } from '@naru/model'
import { apis } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import { checkErrorCode } from '../errors.ts'
import {
  checkOptions,
  checkValue,
  invalidValue,
  is,
  isPlainObject,
  type Rules,
} from '../validation.ts'
import { ClusterAdmin } from './cluster-admin.ts'

/** The layout and the configs of a new topic. */
export interface CreateTopicOptions {
  /** The number of partitions. Default: the broker's `num.partitions`. */
  readonly partitions?: number
  /** The replication factor. Default: the broker's `default.replication.factor`. */
  readonly replicas?: number
  /**
   * Instead of `replicas`: this many, or one per host in a smaller cluster. Brokers that are down
   * count, so an outage does not lower the replication factor. Nor is it lowered while the cluster
   * has too few brokers for its own default, as when they are still starting.
   */
  readonly maxReplicas?: number
  /** The replicas of each partition, instead of `partitions` and `replicas`. */
  readonly assignments?: readonly { partition: number; replicas: readonly number[] }[]
  /** Topic configs by name, such as `retention.ms`. */
  readonly configs?: Readonly<Record<string, string>>
  /** Checks the request without creating the topic. Default: false. */
  readonly validateOnly?: boolean
}

/** The partition count and replication factor of a new topic; -1 from brokers before Kafka 2.4. */
export interface TopicSize {
  readonly partitions: number
  readonly replicas: number
}

/** The broker checks the ranges, and knows why a count is too low or too high. */
const rules: Rules<CreateTopicOptions> = {
  partitions: is.int32,
  replicas: is.int32,
  maxReplicas: is.int32,
  assignments: is.arrayOf(is.shape({ partition: is.int32, replicas: is.arrayOf(is.int32) })),
  configs: is.rule('an object', isPlainObject),
  validateOnly: is.boolean,
}

const { INVALID_REPLICATION_FACTOR, REPLICA_NOT_AVAILABLE } = kafkaErrors

const lacksBrokers = (errorCode: number | undefined) =>
  errorCode === INVALID_REPLICATION_FACTOR.code || errorCode === REPLICA_NOT_AVAILABLE.code

export async function createTopic(
  cluster: Cluster,
  name: string,
  options: CreateTopicOptions,
): Promise<TopicSize> {
  const { maxReplicas, configs = {} } = checkOptions('createTopic', options, rules)
  for (const [key, value] of Object.entries(configs)) checkValue(key, value ?? '', is.string)
  if (maxReplicas !== undefined && (options.replicas ?? options.assignments) !== undefined)
    throw invalidValue('maxReplicas', 'unset with replicas or assignments', maxReplicas)
  const deadlineMs = cluster.clock.monotonic() + cluster.retryTimeoutMs
  let replicas = maxReplicas ?? options.replicas ?? -1
  // Only rejections are retried. After a lost response, a retry that finds the topic could not tell
  // whether this call or another had created it.
  for (let retries = 0; ;) {
    let created = await send(cluster, name, { ...options, replicas })
    if (maxReplicas !== undefined && created?.errorCode === INVALID_REPLICATION_FACTOR.code) {
      // The cluster may be small, or its brokers may still be starting. If it cannot even satisfy
      // its own default replication factor, the latter is assumed, and `replicas` is not lowered.
      const byDefault = await send(cluster, name, { validateOnly: true })
      if (lacksBrokers(byDefault?.errorCode)) created = byDefault
      else if (await exceedsCluster(cluster, replicas, byDefault?.replicationFactor)) {
        replicas--
        continue
      }
    }
    const { errorCode = -1, errorMessage: message } = created ?? {}
    if (errorCode === REPLICA_NOT_AVAILABLE.code && cluster.mayRetry(deadlineMs))
      await cluster.backOff(retries++)
    else {
      checkErrorCode(errorCode, `create topic ${name}`, { message })
      return {
        partitions: created?.numPartitions ?? -1,
        replicas: created?.replicationFactor ?? -1,
      }
    }
  }
}

/**
 * Whether the cluster is too small for `replicas`. INVALID_REPLICATION_FACTOR does not prove that,
 * because cordoned brokers cause it too. The list of brokers omits those that have not registered
 * yet, so the cluster is taken to be at least as large as its default replication factor.
 */
async function exceedsCluster(cluster: Cluster, replicas: number, defaultReplicas = 1) {
  const { brokers } = await new ClusterAdmin(cluster).describe()
  return replicas > Math.max(1, defaultReplicas, countHosts(brokers))
}

async function send(cluster: Cluster, name: string, options: CreateTopicOptions) {
  const { partitions = -1, replicas = -1, assignments = [], configs = {} } = options
  const response = await cluster.sendToAnyBroker(apis.createTopics, {
    topics: [
      {
        name,
        numPartitions: partitions,
        replicationFactor: replicas,
        assignments: assignments.map(({ partition, replicas: brokerIds }) => ({
          partitionIndex: partition,
          brokerIds: [...brokerIds],
        })),
        configs: Object.entries(configs).flatMap(([key, value]) =>
          value === undefined ? [] : { name: key, value },
        ),
      },
    ],
    timeoutMs: cluster.brokerTimeoutMs,
    validateOnly: options.validateOnly ?? false,
  })
  return response.topics[0]
}
