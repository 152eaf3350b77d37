/**
 * Compares what clients read from a restored cluster with what the lost one had committed. Rule B3
 * is in docs/internals/CLUSTER-RESTORE.md.
 */
import { min } from '@naru/base'
import type { BackupTopic } from '@naru/metadata'
import { offsetsTopic, transactionStateTopic } from '@naru/model'
import { decodeGroupRecord } from '@naru/protocol'
import type { StoredRecord } from '@naru/records'
import type { RestoreReport } from '@naru/tiering'
import { visibleRecords } from '../applications/stored-records.ts'
import { checkInvariant } from '../raft/raft-oracle.ts'
import { fixedTopic } from '../replication/fixed-topic.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import { type BucketAudit, prefixOf } from './bucket-audit.ts'
import { readAll, readPositions } from './client-reads.ts'

export interface Restore {
  readonly lost: ReplicationCluster
  readonly restored: ReplicationCluster
  readonly report: RestoreReport
  readonly audit: BucketAudit
}

/** Rejects on a violation. No client may have written to the restored cluster. */
export async function checkRestoredState(restore: Restore): Promise<void> {
  const { restored, report, audit } = restore
  const backedUp = audit.backup?.topics ?? []
  const { topics } = restored.committedMetadata.image
  const expected = backedUp.map((it) => `${it.name}/${it.topicId}/${it.partitions}`).sort()
  for (const list of [report.topics, [...topics.values()]]) {
    const actual = list.map((it) => `${it.name}/${it.topicId}/${it.partitions.length}`).sort()
    // A coordinator may create its topic on demand.
    const [got, wanted] = [actual, expected].map((it) => it.filter((name) => !/^__/.test(name)))
    checkEqual('the topics of the last backup are restored', 'topics', got, wanted)
  }
  for (const topic of backedUp.filter(({ name }) => name !== transactionStateTopic))
    for (let partition = 0; partition < topic.partitions; partition++)
      await checkPartition(restore, topic, partition)
  await checkPosition(restore)
}

async function checkPartition(restore: Restore, topic: BackupTopic, partition: number) {
  const { name, topicId, remoteLogId } = topic
  const subject = `${name}-${partition}`
  const endOffset = reportedEnd(restore, name, partition)
  const confirmed = confirmedEnd(restore, topic, partition)
  checkInvariant(
    endOffset >= confirmed,
    'a partition is restored up to its last manifest',
    () => `${subject} ends at ${endOffset}, expected >= ${confirmed}`,
  )
  // The restore and the coordinator append to it.
  if (name === offsetsTopic) return
  const committed = restore.lost.invariants.committedOf(topicId, partition)
  const read = await readAll(restore.restored, { topic: name, topicId, partition })
  checkEqual('a partition ends where the report says', subject, read.ends, [endOffset, endOffset])
  checkInvariant(endOffset <= committed.endOffset, 'only commits are restored', () => subject)
  const written = visibleRecords(committed).filter(({ offset }) => offset < endOffset)
  const offsets = new Set(read.records.map(({ offset }) => offset))
  const retained = written.filter(({ offset }) => remoteLogId !== null || offsets.has(offset))
  const [actual, expected] = [read.records, retained].map((records) => records.map(describe))
  checkEqual('restored records equal the committed ones', subject, actual, expected)
  checkEqual('each key has its latest value', subject, latest(read.records), latest(written))
}

/** Rule B3: the position is the last commit in the backup, but at most the restored end. */
async function checkPosition(restore: Restore): Promise<void> {
  const { lost, restored, audit } = restore
  const topic = audit.backup?.topics.find(({ name }) => name === offsetsTopic)
  const backupEnd = topic ? confirmedEnd(restore, topic, 0) : 0n
  let committed = -1n
  for (const { offset, key, value } of visibleRecords(
    lost.invariants.committedOf(topic?.topicId ?? '', 0),
  )) {
    const record = key && offset < backupEnd ? decodeGroupRecord({ key, value }) : undefined
    if (record?.type === 'offsetCommit') committed = record.value?.offset ?? -1n
  }
  const positions = await readPositions(restored)
  const expected = min(committed, reportedEnd(restore, fixedTopic.name, 0))
  checkEqual('a group resumes at its commit or the end', 'g', [positions.get(0) ?? -1n], [expected])
}

export function reportedEnd({ report }: Restore, topic: string, partition: number): bigint {
  return report.topics.find(({ name }) => name === topic)?.partitions[partition]?.endOffset ?? -1n
}

function confirmedEnd({ audit }: Restore, topic: BackupTopic, partition: number): bigint {
  return audit.confirmedEnds.get(prefixOf(topic.topicId, topic.remoteLogId, partition)) ?? 0n
}

/** The last record of each key, unless it is a tombstone. */
function latest(records: readonly StoredRecord[]): string[] {
  const byKey = new Map(records.map((record) => [String(record.key), record]))
  return [...byKey.values()].flatMap((it) => (it.value === null ? [] : describe(it))).sort()
}

function describe({ offset, key, value, timestamp }: StoredRecord): string {
  return `${offset}:${key}=${String(value).trim()}@${timestamp}`
}

function checkEqual(
  invariant: string,
  subject: string,
  actual: readonly unknown[] = [],
  expected: readonly unknown[] = [],
): void {
  const detail = () => `${subject} has ${actual}, expected ${expected}`
  checkInvariant(actual.join() === expected.join(), invariant, detail)
}
