/**
 * Fills a new topic from a source that is not a cluster, as a mirror would, and then *promotes* the
 * topic, which opens it to ordinary producers.
 */
import { mapConcurrently, retry } from '@naru/async'
import { max } from '@naru/base'
import type { Client, TopicPartition } from '@naru/client'
import { batchApi } from '@naru/client/internal'
import { kafkaErrors, mirrorOriginConfig, mirrorStateConfig, protectedConfig } from '@naru/model'
import { foregroundClock, systemRandom } from '@naru/platform'
import { baseOffsetAt } from '@naru/records'
import { AppendPlanner } from '../copy/append-planner.ts'
import { hasKafkaError } from '../errors.ts'
import { offsetOf } from '../logs.ts'
import { configValue, hasPolicy } from '../sync/topic-configs.ts'

const maxConcurrentPartitions = 8
const maxRetries = 8
const backoff = { initialMs: 100, maxMs: 2_000, random: systemRandom }

export interface ImportedTopic {
  /** Identifies the source. An unfinished topic is continued only from the same one. */
  readonly origin: string
  readonly replicationFactor: number
  readonly configs: Readonly<Record<string, string>>
  readonly partitions: readonly ImportedPartition[]
}

interface ImportedPartition {
  readonly startOffset: bigint
  readonly endOffset: bigint
  /** Yields contiguous batches from `offset` on, except for a deleted prefix. No transactions. */
  read(offset: bigint): AsyncIterable<Buffer>
}

export interface ImportOptions {
  readonly validateOnly: boolean
  /** Called after each append, with the bytes that this call has written. */
  onProgress(sizeBytes: number): void
}

/**
 * The topic rejects ordinary writes until it is complete, and a repeated call continues at the ends
 * of its logs. Rejects with TOPIC_ALREADY_EXISTS for any other topic of that name.
 */
export async function importTopic(
  client: Client,
  topic: string,
  { origin, replicationFactor, configs, partitions }: ImportedTopic,
  { validateOnly, onProgress }: ImportOptions,
): Promise<void> {
  const { admin } = client
  // A mirror topic cannot be protected, so the protection returns with the promotion.
  const { [protectedConfig]: protection, ...initial } = configs
  const found = (await admin.findTopic(topic)) && (await admin.describeTopicConfigs(topic))
  const state = configValue(found ?? [], mirrorStateConfig)
  const isUnfinished =
    ['mirroring', 'promoting'].includes(state) &&
    configValue(found ?? [], mirrorOriginConfig) === origin
  if (!isUnfinished) {
    await admin.createTopic(topic, {
      partitions: partitions.length,
      replicas: replicationFactor,
      configs: { ...initial, [mirrorStateConfig]: 'mirroring', [mirrorOriginConfig]: origin },
      validateOnly,
    })
  }
  if (validateOnly) return
  if (!isUnfinished || state === 'mirroring') {
    let totalBytes = 0
    const onAppend = (sizeBytes: number) => {
      totalBytes += sizeBytes
      onProgress(totalBytes)
    }
    const startOffsets = await mapConcurrently(
      partitions.entries(),
      maxConcurrentPartitions,
      ([partition, source]) => importPartition(client, { topic, partition }, source, onAppend),
      { stopsOnFailure: true },
    )
    await trim(client, topic, startOffsets)
    await admin.alterTopicConfigs(topic, { [mirrorStateConfig]: 'promoting' })
  }
  const promoted = { [mirrorStateConfig]: undefined, [mirrorOriginConfig]: undefined }
  await admin.alterTopicConfigs(topic, {
    ...promoted,
    ...(protection === 'true' && { [protectedConfig]: protection }),
  })
}

/** Resolves with the offset from which the copy has every record. */
function importPartition(
  client: Client,
  at: TopicPartition,
  source: ImportedPartition,
  onAppend: (sizeBytes: number) => void,
): Promise<bigint> {
  let { startOffset } = source
  const append = async (appends: Iterable<Buffer>) => {
    for (const batches of appends) {
      await client[batchApi].writeMirrored(at, batches)
      onAppend(batches.length)
    }
  }
  const attempt = async () => {
    const planner = new AppendPlanner(await offsetOf(client, at, 'latest'))
    const skipTo = (offset: bigint) => {
      // The source has deleted these offsets, so the earlier records must not stay before a gap.
      if (offset > planner.endOffset) startOffset = max(startOffset, offset)
      return append(planner.skipTo(offset))
    }
    for await (const batches of source.read(planner.endOffset)) {
      if (batches.length > 0) await skipTo(baseOffsetAt(batches, 0))
      await append(planner.copy(batches))
    }
    await skipTo(source.endOffset)
    return startOffset
  }
  // The client's retry of an append that has taken effect is rejected.
  const isRetriable = (error: unknown) => hasKafkaError(error, kafkaErrors.OFFSET_OUT_OF_RANGE)
  return retry(attempt, { clock: foregroundClock, backoff, maxRetries, isRetriable })
}

/** The first batch may have records that the source has deleted. */
async function trim(client: Client, topic: string, startOffsets: readonly bigint[]) {
  const offsets = new Map(startOffsets.entries().filter(([, offset]) => offset > 0n))
  if (offsets.size > 0 && hasPolicy(await client.admin.describeTopicConfigs(topic), 'delete'))
    await client.admin.deleteRecords(topic, offsets, { force: true })
}
