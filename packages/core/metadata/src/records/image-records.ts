/** Converts an image to records for a snapshot, and back. */
import { quotaRecord } from '../access/client-quotas.ts'
import { emptyImage, type MetadataImage, replaceImage, type TopicImage } from '../image.ts'
import { allRemoteStartOffsets } from '../topics/remote-start-offsets.ts'
import type { MetadataRecord } from './records.ts'
import { replay } from './replay.ts'

export function imageRecords(image: MetadataImage): MetadataRecord[] {
  return [...captureImage(image)]
}

/**
 * The records of the image as it is now, even if it changes during the iteration. The numerous
 * ones are created on demand, from shallow copies.
 */
export function captureImage(image: MetadataImage): Iterable<MetadataRecord> {
  const topics = Array.from(image.topics.values(), ({ topicId, name, partitions }) => {
    return { topicId, name, partitions: partitions.slice() }
  })
  return concat([
    clusterRecords(image),
    deletionRecords(image),
    topicRecords(topics),
    configRecords([...image.configs]),
    [...image.retentionLeases.values()].values().map((it) => ({ type: 'retentionLease', ...it })),
    [...image.topicExpansions.values()].values().map((it) => ({ type: 'topicExpansions', ...it })),
    [...image.acls.values()].values().map((acl) => ({ type: 'acl', acl })),
    [...image.clientQuotas.values()].values().map(quotaRecord),
    [...image.scramCredentials.values()].values().map((it) => ({ type: 'scramCredential', ...it })),
    quorumRecords(image),
    tieringRecords(image),
    [{ type: 'producerIds', nextProducerId: image.nextProducerId }],
  ])
}

function* concat(sections: readonly Iterable<MetadataRecord>[]): Generator<MetadataRecord> {
  for (const records of sections) yield* records
}

function clusterRecords(image: MetadataImage): MetadataRecord[] {
  const records: MetadataRecord[] = []
  if (image.clusterId !== '') records.push({ type: 'cluster', clusterId: image.clusterId })
  for (const [name, level] of image.features) records.push({ type: 'feature', name, level })
  for (const broker of image.brokers.values()) {
    const { isFenced, isShuttingDown, offlineDirectories, ...registration } = broker
    records.push({ type: 'broker', ...registration })
    // The registration record implies this state.
    if (isFenced && !isShuttingDown && offlineDirectories.length === 0) continue
    const { nodeId, brokerEpoch } = broker
    const state = { isFenced, isShuttingDown, offlineDirectories }
    records.push({ type: 'brokerState', nodeId, brokerEpoch, ...state })
  }
  for (const [nodeId, demotions] of image.demotions) {
    records.push({ type: 'demotions', nodeId, demotions })
  }
  for (const controller of image.controllers.values()) {
    records.push({ type: 'controller', ...controller })
  }
  for (const [nodeId, configs] of image.staticConfigs) {
    records.push({ type: 'staticConfigs', nodeId, configs })
  }
  for (const [nodeId, stamps] of image.storageStamps) {
    records.push({ type: 'storageStamps', nodeId, stamps })
  }
  return records
}

function* topicRecords(topics: readonly TopicImage[]): Generator<MetadataRecord> {
  for (const { topicId, name, partitions } of topics) {
    yield { type: 'topic', topicId, name }
    for (const partition of partitions) yield { type: 'partition', ...partition }
  }
}

function* configRecords(
  configs: readonly [string, ReadonlyMap<string, string>][],
): Generator<MetadataRecord> {
  for (const [key, settings] of configs) {
    const resourceType = Number(key.slice(0, key.indexOf(':')))
    const resourceName = key.slice(key.indexOf(':') + 1)
    for (const [name, value] of settings) {
      yield { type: 'config', resourceType, resourceName, name, value }
    }
  }
}

function quorumRecords(image: MetadataImage): MetadataRecord[] {
  const records: MetadataRecord[] = []
  for (const [nodeId, directoryId] of image.pendingVoters) {
    records.push({ type: 'pendingVoter', nodeId, directoryId, isPending: true })
  }
  if (image.history !== undefined) records.push({ type: 'history', ...image.history })
  if (image.recovery !== undefined) records.push({ type: 'quorumRecovery', ...image.recovery })
  return records
}

/** Returns the records of the topic deletions, oldest first. */
function deletionRecords({ deletedTopics, deletedIds }: MetadataImage): MetadataRecord[] {
  const older = [...deletedTopics.keys()].filter((topicId) => !deletedIds.has(topicId))
  return [...older, ...deletedIds].flatMap((topicId): MetadataRecord[] => {
    const { name = '', pendingBrokers = [] } = deletedTopics.get(topicId) ?? {}
    return [
      { type: 'topic', topicId, name },
      { type: 'removeTopic', topicId, pendingBrokers },
    ]
  })
}

function tieringRecords(image: MetadataImage): MetadataRecord[] {
  const { remoteStoreId: storeId, backupStamp } = image
  const records: MetadataRecord[] =
    storeId === undefined ? [] : [{ type: 'remoteStore', storeId, backupStamp }]
  if (image.restore !== undefined) records.push({ type: 'clusterRestore', ...image.restore })
  for (const [topicId, remoteLogId] of image.remoteLogIds) {
    const manifests = [...(image.remoteManifests.get(remoteLogId) ?? [])]
    records.push({ type: 'remoteLog', remoteLogId, topicId, manifests })
  }
  for (const entry of allRemoteStartOffsets(image))
    records.push({ type: 'remoteStartOffset', ...entry })
  for (const deleted of image.deletedRemoteLogs.values())
    records.push({ type: 'removeRemoteLog', ...deleted })
  return records
}

/** Whether applied records may have replaced the whole image. Only those name the cluster. */
export function isSnapshot(records: readonly MetadataRecord[]): boolean {
  return records.some(({ type }) => type === 'cluster')
}

/** Replaces the image's contents with those of a snapshot. */
export function restoreImage(image: MetadataImage, records: readonly MetadataRecord[]): void {
  const restored = emptyImage()
  for (const record of records) replay(restored, record)
  replaceImage(image, restored)
}
