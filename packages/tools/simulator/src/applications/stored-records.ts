/** Reads the outcome of a run from the replicated logs, without the client under test. */
import { offsetsTopic } from '@naru/model'
import { decodeGroupRecord } from '@naru/protocol'
import {
  decodeMarker,
  isControl,
  isTransactional,
  readBatchHeader,
  recordsOf,
  type StoredRecord,
} from '@naru/records'
import type { CommittedLog } from '../replication/committed-log.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import { inputTopic, outputTopic } from './application-options.ts'

export interface VisibleRecord {
  readonly offset: bigint
  readonly key: string
  readonly value: string
}

export interface Commit {
  readonly offset: bigint
  /** When the coordinator accepted it, rounded down to a millisecond. */
  readonly atMs: number
}

/** What a `read_committed` consumer sees of one partition of each topic. */
export interface StoredPartition {
  readonly input: readonly VisibleRecord[]
  readonly output: readonly VisibleRecord[]
  /** The group's commits for the input, in log order. */
  readonly commits: readonly Commit[]
}

export function readPartitions(cluster: ReplicationCluster, count: number): StoredPartition[] {
  const epochMs = cluster.clock.now() - Math.floor(cluster.clock.monotonic())
  const commits = committedRecords(cluster, offsetsTopic, 0).flatMap(({ key, value }) => {
    const record = key && decodeGroupRecord({ key, value })
    if (record?.type !== 'offsetCommit' || record.value === null) return []
    const { offset, commitTimestamp } = record.value
    return { partition: record.key.partition, offset, atMs: Number(commitTimestamp) - epochMs }
  })
  const read = (topic: string, partition: number) =>
    committedRecords(cluster, topic, partition).map(({ offset, key, value }) => {
      return { offset, key: String(key), value: String(value) }
    })
  return Array.from({ length: count }, (_, partition) => ({
    input: read(inputTopic, partition),
    output: read(outputTopic, partition),
    commits: commits.filter((commit) => commit.partition === partition),
  }))
}

function committedRecords(
  { committedMetadata, invariants }: ReplicationCluster,
  topic: string,
  partition: number,
): StoredRecord[] {
  const topicId = committedMetadata.image.topics.get(topic)?.topicId
  return topicId === undefined ? [] : visibleRecords(invariants.committedOf(topicId, partition))
}

/** Omits the records of aborted and open transactions. */
export function visibleRecords({ batches }: CommittedLog): StoredRecord[] {
  const committed: StoredRecord[] = []
  const open = new Map<bigint, StoredRecord[]>()
  for (const { bytes } of batches) {
    const header = readBatchHeader(bytes)
    const pending = open.get(header.producerId) ?? []
    if (isControl(header.attributes)) {
      if (decodeMarker(bytes, header)?.isCommit) committed.push(...pending)
      open.delete(header.producerId)
    } else if (isTransactional(header.attributes))
      open.set(header.producerId, [...pending, ...recordsOf(bytes, header)])
    else committed.push(...recordsOf(bytes, header))
  }
  return committed.sort((a, b) => Number(a.offset - b.offset))
}
