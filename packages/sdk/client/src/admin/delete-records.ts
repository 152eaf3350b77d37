/** The DeleteRecords operation and its dry run. */
import { max } from '@naru/base'
import { kafkaErrors } from '@naru/model'
import { apis } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import { brokerError, checkErrorCode, hasKafkaError } from '../errors.ts'
import { offsetBounds } from '../offsets.ts'
import { ConfigAdmin, type ConfigView } from './config-admin.ts'
import { checkProtection, visibleConfigs } from './protection.ts'

export interface DeletionOptions {
  readonly force?: boolean | undefined
}

/**
 * Deletes the records before each partition's offset (-1n: the high watermark). Resolves with the
 * new log start offsets.
 */
export async function deleteRecords(
  cluster: Cluster,
  topic: string,
  offsets: ReadonlyMap<number, bigint>,
  { force = false }: DeletionOptions,
): Promise<Map<number, bigint>> {
  try {
    return await send(cluster, topic, offsets, { force, validateOnly: false })
  } catch (error) {
    // Kafka's response has no message, so only the topic's configs can tell the reason.
    if (hasKafkaError(error, kafkaErrors.POLICY_VIOLATION))
      checkDeletable(topic, await visibleConfigs(new ConfigAdmin(cluster), topic).catch(() => []))
    throw error
  }
}

/** Asks the leaders whether they would refuse the deletion because of unfinished jobs. */
export async function checkJobs(
  cluster: Cluster,
  topic: string,
  offsets: ReadonlyMap<number, bigint>,
  { force = false }: DeletionOptions,
): Promise<void> {
  if (force || offsets.size === 0) return
  await send(cluster, topic, offsets, { force, validateOnly: true }).catch((error: unknown) => {
    // A preview needs no permission to delete.
    if (!hasKafkaError(error, kafkaErrors.TOPIC_AUTHORIZATION_FAILED)) throw error
  })
}

function send(
  cluster: Cluster,
  topic: string,
  offsets: ReadonlyMap<number, bigint>,
  flags: { readonly force: boolean; readonly validateOnly: boolean },
): Promise<Map<number, bigint>> {
  const target = { topic, partitions: [...offsets.keys()] }
  const call = cluster.startCall()
  return call.retry(async (retries) => {
    const leaders = await call.leaders(target, { forceRefresh: retries > 0 })
    const startOffsets = await Promise.all(
      leaders.map(async ({ connection, partitions }) => {
        const requested = partitions.map((partitionIndex) => {
          const offset = offsets.get(partitionIndex) ?? -1n
          return flags.validateOnly
            ? { partitionIndex, offset: 0n, proposedOffset: offset }
            : { partitionIndex, offset }
        })
        const response = await connection.request(apis.deleteRecords, {
          topics: [{ name: topic, partitions: requested }],
          timeoutMs: cluster.brokerTimeoutMs,
          options: flags,
        })
        const results = response.topics[0]?.partitions ?? []
        return results.map(({ partitionIndex, errorCode, errorMessage, lowWatermark }) => {
          const operation = `delete records of ${topic}:${partitionIndex}`
          checkErrorCode(errorCode, operation, {
            address: connection.address,
            message: errorMessage,
          })
          return [partitionIndex, lowWatermark] as const
        })
      }),
    )
    return new Map(startOffsets.flat())
  })
}

/** Throws if the brokers would refuse to delete records of a topic with these configs. */
export function checkDeletable(
  topic: string,
  configs: readonly Pick<ConfigView, 'name' | 'value'>[],
): void {
  const operation = `delete records of ${topic}`
  // This comes first, because switching the protection off would not help.
  if (configs.some(({ name, value }) => name === 'cleanup.policy' && value === 'compact')) {
    const message = 'its cleanup.policy is compact, and must include delete'
    throw brokerError(kafkaErrors.POLICY_VIOLATION, operation, { message })
  }
  checkProtection(configs, topic, operation)
}

/** Computes the result of {@link deleteRecords} locally, since Kafka has no dry run. */
export async function dryRunDeleteRecords(
  cluster: Cluster,
  topic: string,
  offsets: ReadonlyMap<number, bigint>,
  options: DeletionOptions,
): Promise<Map<number, bigint>> {
  checkDeletable(topic, await new ConfigAdmin(cluster).describe({ kind: 'topic', name: topic }))
  const bounds = await offsetBounds(cluster, { topic, partitions: [...offsets.keys()] })
  const starts = new Map(
    [...bounds].map(([partition, { start, end }]) => {
      const offset = offsets.get(partition) ?? -1n
      const operation = `delete records of ${topic}:${partition}`
      if (offset > end) throw brokerError(kafkaErrors.OFFSET_OUT_OF_RANGE, operation, {})
      return [partition, offset < 0n ? end : max(offset, start)]
    }),
  )
  await checkJobs(cluster, topic, starts, options)
  return starts
}
