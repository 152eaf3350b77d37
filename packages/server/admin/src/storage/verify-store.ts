/**
 * `naru storage verify`: checks everything in the object store that clients or a restore need. That
 * is the remote logs of tiered topics, the backups of compacted topics and of the metadata, and the
 * shared objects. A partition's objects are compared with the manifest that lists them, and the
 * manifest with what its leader knows.
 */
import { type MetadataImage, remoteLogIdOf } from '@naru/metadata'
import { listOf, type NodeId, type TopicPartition } from '@naru/model'
import { array, boolean, int32, int64, string, struct, tagged } from '@naru/protocol'
import type { TopicConfigs } from '@naru/replicas'
import { defineOperation } from '@naru/rpc/operations'
import {
  type Bucket,
  backupsRoot,
  type ClusterPorts,
  type Finding,
  findOutdatedManifest,
  hasObjects,
  manifestName,
  PartitionObjects,
  type Verification,
  type VerificationOptions,
  verifyMetadataBackup,
  verifyRemoteLog,
  verifySharedObjects,
} from '@naru/tiering'
import { type StorageSources, tieredTopics, unfencedBrokerIds } from './storage-status.ts'

/** One lost object can affect every partition of a broker. */
const maxSharedFindings = 10

/** Reports a partition's lost objects to its leader, which responds with what it has uploaded. */
export const reportLossesOperation = defineOperation({
  name: 'reportLosses',
  request: struct({
    topic: string,
    partition: int32,
    losses: array(struct({ name: string, isMissing: boolean })),
  }),
  response: struct({
    hasBackup: boolean,
    localStartOffset: tagged(0, 0, int64, -1n),
    /** Why the leader's log does not continue the manifest. Empty if it does. */
    divergence: tagged(1, 0, string, ''),
    uploadedEndOffset: tagged(2, 0, int64, -1n),
  }),
  timeoutMs: 4_000,
})

/** Has a broker replace its shared objects that are missing, or among `corruptKeys`. */
export const replaceSharedObjectsOperation = defineOperation({
  name: 'replaceSharedObjects',
  request: struct({ corruptKeys: array(string) }),
  response: struct({ missingKeys: array(string) }),
  timeoutMs: 10_000,
})

export interface VerificationSources extends StorageSources {
  readonly metadata: Pick<ClusterPorts['metadata'], 'image' | 'lastIndex' | 'isCurrent'>
  readonly bucket: Bucket
  readonly topicConfigs: Pick<TopicConfigs, 'setting'>
}

/** The backup of the metadata and the shared objects have an empty topic, and partition -1. */
export type PartitionVerification = TopicPartition & Verification

/** An empty `topic` selects all. */
export function compactedTopics({ metadata, topicConfigs }: VerificationSources, topic: string) {
  const isCompacted = (name: string) =>
    listOf(topicConfigs.setting(name, 'cleanup.policy')).includes('compact')
  return [...metadata.image.topics.values()]
    .filter(({ name }) => (topic === '' || name === topic) && isCompacted(name))
    .sort((a, b) => (a.name < b.name ? -1 : 1))
}

/** Yields the remote logs, then the backups. Rejects with ObjectStoreError. */
export async function* verifyStore(
  sources: VerificationSources,
  topic: string,
  options: VerificationOptions,
): AsyncGenerator<PartitionVerification> {
  const { bucket, metadata } = sources
  for (const { name, topicId, remoteLogId, partitions } of tieredTopics(metadata.image, topic)) {
    // In the wrong store, every object would appear to be missing.
    await bucket.ownerEpoch()
    for (const { partition } of partitions) {
      const objects = new PartitionObjects(bucket.store, remoteLogId, partition)
      const result = { topic: name, partition, ...(await verifyRemoteLog(objects, options)) }
      if (options.signal.aborted) return
      // If the remote log was deleted meanwhile, its missing objects are no loss.
      const isDeleted = () => remoteLogIdOf(metadata.image, topicId) !== remoteLogId
      if (isDeleted()) break
      await compareWithLeader(sources, objects, result)
      if (isDeleted()) break
      yield result
    }
  }
  for (const { name, topicId, partitions } of compactedTopics(sources, topic)) {
    await bucket.ownerEpoch()
    for (const { partition } of partitions) {
      if (options.signal.aborted) return
      const objects = new PartitionObjects(bucket.store, topicId, partition, backupsRoot)
      const subject = { topic: name, partition }
      // Only the leader can tell a backup that has not begun from one that has lost all objects.
      if (!(await hasObjects(objects)) && !(await report(sources, subject))?.hasBackup) continue
      const result = { ...subject, ...(await verifyRemoteLog(objects, options)) }
      if (options.signal.aborted) return
      if (!metadata.image.topicsById.has(topicId)) break
      await compareWithLeader(sources, objects, result)
      // Empty backups are not listed, because the internal topics have many.
      if (result.segments + result.findings.length > 0) yield result
    }
  }
  if (topic !== '') return
  await bucket.ownerEpoch()
  const result = await verifyMetadataBackup(bucket, metadata)
  const findings = await Array.fromAsync(verifySharedObjects(bucket.store, options))
  for (const finding of [...(await reportSharedObjects(sources, findings)), ...findings])
    if (++result[finding.kind] <= maxSharedFindings) result.findings.push(finding)
  yield { topic, partition: -1, ...result }
}

/** Resolves with the missing objects, which only the brokers that have uploaded them can name. */
async function reportSharedObjects(
  { metadata, operations }: StorageSources,
  findings: readonly Finding[],
): Promise<Finding[]> {
  const corruptKeys = findings.filter(({ kind }) => kind === 'corrupt').map(({ key }) => key)
  const ask = async (nodeId: NodeId): Promise<Finding[]> => {
    const response = await operations.call(nodeId, replaceSharedObjectsOperation, { corruptKeys })
    return (response?.missingKeys ?? []).map((key) => {
      const reason = `Object ${key} is missing. Broker ${nodeId} uploads its records again`
      return { kind: 'missing', key, reason }
    })
  }
  return (await Promise.all(unfencedBrokerIds(metadata.image).map(ask))).flat()
}

/** Reports `result` to the leader, and adds a finding if the manifest is outdated or diverged. */
async function compareWithLeader(
  sources: StorageSources,
  objects: PartitionObjects,
  result: PartitionVerification,
): Promise<void> {
  const key = objects.keyOf(manifestName)
  const leader = await report(sources, result)
  // The leader may already be replacing a manifest that was reported as lost.
  if (leader === undefined || result.findings.some((finding) => finding.key === key)) return
  const outdated = await findOutdatedManifest(objects, leader)
  if (outdated !== undefined) {
    result[outdated.kind]++
    result.findings.push(outdated)
    await report(sources, result)
  } else if (leader.divergence !== '') {
    // The objects are intact, but have other records than the leader's log.
    result.corrupt++
    result.findings.push({ kind: 'corrupt', key, reason: leader.divergence })
  }
}

async function report(
  { metadata, operations }: StorageSources,
  { topic, partition, findings = [] }: TopicPartition & Partial<Verification>,
) {
  const losses = findings
    .filter(({ kind }) => kind !== 'unreferenced')
    .map(({ kind, key }) => {
      return { name: key.slice(key.lastIndexOf('/') + 1), isMissing: kind === 'missing' }
    })
  const leader = leaderOf(metadata.image, topic, partition)
  if (leader < 0) return undefined
  return operations.call(leader, reportLossesOperation, { topic, partition, losses })
}

function leaderOf(image: MetadataImage, topic: string, partition: number): NodeId {
  return image.topics.get(topic)?.partitions[partition]?.leader ?? -1
}
