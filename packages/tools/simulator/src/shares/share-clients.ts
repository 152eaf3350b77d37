/** The clients of the share simulation that are not members. Each makes a single attempt. */
import type { SeededRandom } from '@naru/fakes'
import { deliverAtHeader } from '@naru/model'
import { apis } from '@naru/protocol'
import { compressionTypes, encodeBatch } from '@naru/records'
import type { CoordinatorClient } from '../groups/coordinator-client.ts'
import { checkInvariant } from '../raft/raft-oracle.ts'
import { ClientConnection } from '../replication/client-connection.ts'
import { fixedTopic } from '../replication/fixed-topic.ts'
import type { LeaderCache } from '../replication/leader-cache.ts'
import type { ShareContext } from './share-context.ts'
import { leaderOf } from './share-member.ts'
import { retentionMs, type TopicOptions } from './share-options.ts'
import { acknowledgeCodes } from './share-tasks.ts'

const timeoutMs = 800
const keyCount = 8

/** A few jobs with few keys. Under `retention.ms`, some are due only after they have expired. */
export function randomJobs({ cleanup }: TopicOptions, random: SeededRandom, nowMs: number): Buffer {
  const records = Array.from({ length: 1 + random.below(5) }, () => {
    const delayMs = cleanup === 'expiry' ? random.pick([300, 300, 2.5 * retentionMs]) : 800
    const deliverAt = random.chance(0.1) ? 'soon' : String(nowMs + random.below(delayMs))
    const hasKey = cleanup === 'compaction' || random.chance(0.8)
    return {
      key: hasKey ? Buffer.from(`k${random.below(keyCount)}`) : null,
      value: Buffer.from(`${random.chance(0.04) ? 'poison' : 'job'}-${random.uint32()}`),
      headers: random.chance(0.15) ? [{ key: deliverAtHeader, value: Buffer.from(deliverAt) }] : [],
      timestamp: BigInt(nowMs),
    }
  })
  const compression = random.chance(0.8) ? 'none' : random.pick(compressionTypes)
  return encodeBatch(records, { compression })
}

/** Enough jobs with their own delays and keys for several pages. Compressed ones may be large. */
export function randomBurst(random: SeededRandom, nowMs: number): Buffer {
  const compression = random.chance(0.4) ? 'none' : random.pick(compressionTypes)
  const padding = compression !== 'none' && random.chance(0.5) ? '.'.repeat(500) : ''
  const length = 100 + random.below(160)
  const records = Array.from({ length }, (_, index) => {
    const deliverAt = Buffer.from(String(nowMs + 900 + random.below(550)))
    return {
      key: Buffer.from(`b${random.below(4 * length)}`),
      value: Buffer.from(`bulk-${index}${padding}`),
      headers: random.chance(0.85) ? [{ key: deliverAtHeader, value: deliverAt }] : [],
      timestamp: BigInt(nowMs),
    }
  })
  return encodeBatch(records, { compression })
}

/** The outcome does not matter, because the oracles follow the committed log. */
export function produce(leader: LeaderCache, batch: Buffer, random: SeededRandom): void {
  const partitionData = [{ index: leader.name.partition, records: batch }]
  const topicData = [{ ...fixedTopic, partitionData }]
  const request = { transactionalId: null, acks: random.pick([-1, 1]), timeoutMs, topicData }
  const { connection } = leader
  connection?.send(apis.produce, request, timeoutMs, (response) => {
    if (response?.responses[0]?.partitionResponses[0]?.errorCode !== 0) connection.close()
  })
}

/** Opens a session that acquires nothing, and acknowledges a record. */
export function acknowledgeForeignRecord(context: ShareContext, random: SeededRandom): void {
  const oracle = random.pick(context.oracles)
  const { topicId, partition } = oracle.name
  const node = leaderOf(context, random, partition)
  const jobs = [...oracle.log.jobs.values()].filter(
    ({ record }) => record.offset >= oracle.startOffset,
  )
  if (node === undefined || jobs.length === 0) return
  const job = random.pick(jobs)
  const type = random.pick(['accept', 'release', 'reject', 'renew'] as const)
  const member = {
    groupId: context.options.groupId,
    memberId: random.bytes(16).toString('base64url'),
  }
  const connection = new ClientConnection(context.cluster, node)
  const limits = { maxWaitMs: 0, minBytes: 0, maxBytes: 1, maxRecords: 1, batchSize: 1 }
  const open = {
    ...member,
    ...limits,
    shareSessionEpoch: 0,
    shareAcquireMode: 0,
    isRenewAck: false,
  }
  connection.send(
    apis.shareFetch,
    { ...open, topics: [], forgottenTopicsData: [] },
    timeoutMs,
    () => {},
  )
  const { offset } = job.record
  const batch = {
    firstOffset: offset,
    lastOffset: offset,
    acknowledgeTypes: [acknowledgeCodes[type]],
  }
  const topics = [
    { topicId, partitions: [{ partitionIndex: partition, acknowledgementBatches: [batch] }] },
  ]
  const request = { ...member, shareSessionEpoch: 1, isRenewAck: type === 'renew', topics }
  connection.send(apis.shareAcknowledge, request, timeoutMs, (response) => {
    connection.close()
    checkInvariant(
      response?.responses[0]?.partitions[0]?.errorCode !== 0,
      'only the holder of a record can acknowledge it',
      () => `${type} of ${job.name}`,
    )
  })
}

export function describeOffsets(
  context: ShareContext,
  client: CoordinatorClient,
  done: () => void,
): void {
  const { groupId } = context.options
  const partitions = context.oracles.map(({ name }) => name.partition)
  client.send({
    api: apis.describeShareGroupOffsets,
    request: { groups: [{ groupId, topics: [{ topicName: fixedTopic.name, partitions }] }] },
    errorCode: ({ groups }) => groups[0]?.errorCode,
    onSuccess: ({ groups }) => {
      context.readDeadLetters()
      for (const entry of groups[0]?.topics[0]?.partitions ?? []) {
        const oracle = context.oracles[entry.partitionIndex]
        if (entry.errorCode === 0) oracle?.onStartOffset(entry.startOffset, entry.leaderEpoch)
      }
      done()
    },
    onError: done,
  })
}

/** `offsets` are by partition. */
export function resetOffsets(
  client: CoordinatorClient,
  { groupId, offsets }: { groupId: string; offsets: readonly bigint[] },
  done: (isConfirmed: boolean) => void,
): void {
  const partitions = offsets.map((startOffset, partitionIndex) => ({ partitionIndex, startOffset }))
  client.send({
    api: apis.alterShareGroupOffsets,
    request: { groupId, topics: [{ topicName: fixedTopic.name, partitions }] },
    timeoutMs: 10_000,
    errorCode: ({ errorCode, responses }) =>
      errorCode || (responses[0]?.partitions.find((entry) => entry.errorCode)?.errorCode ?? 0),
    onSuccess: () => done(true),
    onError: () => done(false),
  })
}
