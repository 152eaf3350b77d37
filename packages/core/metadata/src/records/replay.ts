/** Applies metadata records to the image, which is the cluster metadata in memory. */
import { assert } from '@naru/base'
import {
  aclKey,
  isError,
  type NodeId,
  normalizeTopicName,
  quotaEntityKey,
  resourceTypes,
  type TopicId,
} from '@naru/model'
import { parseQuotaEntity } from '@naru/protocol'
import { scramCredentialKey } from '../access/scram-credentials.ts'
import { configKey, type DeletedTopic, type MetadataImage, type TopicImage } from '../image.ts'
import { partitionWith } from '../partition-image.ts'
import { firstReleaseLevel, naruVersion } from '../settings/feature-levels.ts'
import { indexQueue, queueTopicsOf } from '../settings/queue-topics.ts'
import type { MetadataRecord, RecordOf } from './records.ts'

type ReplayHandlers = {
  [T in MetadataRecord['type']]: (image: MetadataImage, record: RecordOf<T>) => void
}

const handlers: ReplayHandlers = {
  cluster(image, { clusterId }) {
    image.clusterId = clusterId
  },
  broker(image, { type: _, ...registration }) {
    const state = { isFenced: true, isShuttingDown: false, offlineDirectories: [] }
    image.brokers.set(registration.nodeId, { ...registration, ...state })
    image.controllers.delete(registration.nodeId)
  },
  brokerState(image, { type: _, ...state }) {
    const broker = image.brokers.get(state.nodeId)
    assert(
      broker?.brokerEpoch === state.brokerEpoch,
      `brokerState record for broker ${state.nodeId} has stale epoch ${state.brokerEpoch}`,
    )
    image.brokers.set(state.nodeId, { ...broker, ...state })
  },
  demotions(image, { nodeId, demotions }) {
    if (demotions.length > 0) image.demotions.set(nodeId, demotions)
    else image.demotions.delete(nodeId)
  },
  unregisterBroker(image, { nodeId }) {
    image.brokers.delete(nodeId)
    image.staticConfigs.delete(nodeId)
    image.pendingVoters.delete(nodeId)
    image.demotions.delete(nodeId)
    image.storageStamps.delete(nodeId)
    // An unregistered broker will never confirm its deletions.
    for (const deleted of [...image.deletedTopics.values()]) confirmTopic(image, deleted, nodeId)
    for (const topic of image.topics.values()) {
      for (const { partition } of topic.partitions) confirmPartition(topic, partition, nodeId)
    }
  },
  controller(image, { type: _, ...controller }) {
    image.controllers.set(controller.nodeId, controller)
    image.staticConfigs.delete(controller.nodeId)
  },
  unregisterController(image, { nodeId }) {
    image.controllers.delete(nodeId)
    image.storageStamps.delete(nodeId)
  },
  staticConfigs({ staticConfigs }, { nodeId, configs }) {
    staticConfigs.delete(nodeId)
    if (configs.length > 0) staticConfigs.set(nodeId, configs)
  },
  topic(image, { topicId, name }) {
    const topic = { topicId, name, partitions: [] }
    // A restore may delete a topic and create it again with the same id.
    image.deletedIds.delete(topicId)
    image.topics.set(name, topic)
    image.topicsById.set(topicId, topic)
    image.normalizedTopicNames.set(normalizeTopicName(name), name)
  },
  partition(image, record) {
    const topic = image.topicsById.get(record.topicId)
    assert(topic !== undefined, `partition record for unknown topic ${record.topicId}`)
    topic.partitions[record.partition] = partitionWith(record, record)
  },
  partitionStates(image, { topicId, partitions }) {
    const topic = image.topicsById.get(topicId)
    assert(topic !== undefined, `partitionStates record for unknown topic ${topicId}`)
    for (const state of partitions) {
      const before = topic.partitions[state.partition]
      assert(before !== undefined, `State of unknown partition ${state.partition} of ${topicId}`)
      topic.partitions[state.partition] = partitionWith(before, state)
    }
  },
  uncleanElection(image, { topicId, partition }) {
    const existing = image.topicsById.get(topicId)?.partitions[partition]
    assert(existing !== undefined, `Election for unknown partition ${partition} of ${topicId}`)
  },
  removeTopic(image, { topicId, pendingBrokers }) {
    const topic = image.topicsById.get(topicId)
    assert(topic !== undefined, `removeTopic record for unknown topic ${topicId}`)
    image.topicsById.delete(topicId)
    image.topics.delete(topic.name)
    image.normalizedTopicNames.delete(normalizeTopicName(topic.name))
    image.configs.delete(configKey(resourceTypes.topic, topic.name))
    image.retentionLeases.delete(topicId)
    image.topicExpansions.delete(topicId)
    trackDeletedId(image, topicId)
    const remoteLogId = image.remoteLogIds.get(topicId)
    if (remoteLogId !== undefined)
      replay(image, {
        type: 'removeRemoteLog',
        remoteLogId,
        topicId,
        topic: topic.name,
        retained: null,
      })
    // An unregistered broker will not confirm. If it returns, its data is quarantined, not deleted.
    const remaining =
      pendingBrokers ?? replicaBrokersOf(topic).filter((id) => image.brokers.has(id))
    if (remaining.length === 0) return
    image.deletedTopics.set(topicId, { topicId, name: topic.name, pendingBrokers: remaining })
  },
  deletionConfirmed(image, { topicId, partition, nodeId }) {
    const deleted = image.deletedTopics.get(topicId)
    const topic = image.topicsById.get(topicId)
    if (deleted !== undefined && partition === -1) confirmTopic(image, deleted, nodeId)
    if (topic !== undefined && partition >= 0) confirmPartition(topic, partition, nodeId)
  },
  config(image, { resourceType, resourceName, name, value }) {
    const key = configKey(resourceType, resourceName)
    const topics = resourceType === resourceTypes.group && queueTopicsOf(image, resourceName)
    // A copy, so that readers can cache what they derive from a resource's settings.
    const settings = new Map(image.configs.get(key))
    if (value === null) settings.delete(name)
    else settings.set(name, value)
    if (settings.size > 0) image.configs.set(key, settings)
    else image.configs.delete(key)
    if (topics) indexQueue(image, resourceName, topics)
  },
  retentionLease(image, { type: _, ...lease }) {
    const { topicId } = lease
    assert(image.topicsById.has(topicId), `retentionLease record for unknown topic ${topicId}`)
    image.retentionLeases.set(topicId, lease)
  },
  topicExpansions(image, { topicId, expansions }) {
    assert(image.topicsById.has(topicId), `topicExpansions record for unknown topic ${topicId}`)
    image.topicExpansions.set(topicId, { topicId, expansions })
  },
  producerIds(image, { nextProducerId }) {
    image.nextProducerId = nextProducerId
  },
  feature(image, { name, level }) {
    image.features.set(name, level)
    if (name !== naruVersion) return
    // A snapshot at a lower level cannot encode expansions, so a downgrade drops them.
    if (level < firstReleaseLevel) image.topicExpansions.clear()
    // An old log may contain a downgrade to a level that this build no longer runs at. Older
    // brokers drop the state that such a level lacks, and every node must arrive at the same image.
    if (level !== 14) image.retentionLeases.clear()
    if (level < 8) image.staticConfigs.clear()
    if (level < 6) image.storageStamps.clear()
    if (level >= 10) return
    image.remoteStoreId = undefined
    image.backupStamp = -1n
    image.restore = undefined
  },
  storageStamps(image, { nodeId, stamps }) {
    image.storageStamps.set(nodeId, stamps)
  },
  acl(image, { acl }) {
    image.acls.set(aclKey(acl), acl)
  },
  removeAcl(image, { acl }) {
    image.acls.delete(aclKey(acl))
  },
  clientQuota({ clientQuotas }, record) {
    const entity = parseQuotaEntity(record.entity)
    assert(!isError(entity), 'clientQuota record has an invalid entity')
    const values = Object.fromEntries(record.values.map(({ key, value }) => [key, value]))
    if (record.values.length === 0) clientQuotas.delete(quotaEntityKey(entity))
    else clientQuotas.set(quotaEntityKey(entity), { entity, values })
  },
  scramCredential({ scramCredentials }, { type: _, ...credential }) {
    scramCredentials.set(scramCredentialKey(credential.name, credential.mechanism), credential)
  },
  removeScramCredential({ scramCredentials }, { name, mechanism }) {
    scramCredentials.delete(scramCredentialKey(name, mechanism))
  },
  pendingVoter({ pendingVoters }, { nodeId, directoryId, isPending }) {
    if (isPending) pendingVoters.set(nodeId, directoryId)
    else pendingVoters.delete(nodeId)
  },
  history(image, { type: _, ...history }) {
    image.history = history
  },
  quorumRecovery(image, { type: _, ...recovery }) {
    image.recovery = recovery
  },
  remoteLog(image, { remoteLogId, topicId, manifests }) {
    assert(image.topicsById.has(topicId), `remoteLog record for unknown topic ${topicId}`)
    image.remoteLogIds.set(topicId, remoteLogId)
    // A restore may bring back a remote log whose deletion is pending.
    image.deletedRemoteLogs.delete(remoteLogId)
    if (manifests.length === 0) return
    const partitions = image.remoteManifests.get(remoteLogId) ?? new Set()
    for (const partition of manifests) partitions.add(partition)
    image.remoteManifests.set(remoteLogId, partitions)
  },
  remoteStartOffset({ remoteStartOffsets }, { type: _, ...entry }) {
    const { remoteLogId, partition, startOffset } = entry
    const partitions = remoteStartOffsets.get(remoteLogId) ?? new Map()
    if (startOffset > 0n) partitions.set(partition, entry)
    else partitions.delete(partition)
    if (partitions.size > 0) remoteStartOffsets.set(remoteLogId, partitions)
    else remoteStartOffsets.delete(remoteLogId)
  },
  removeRemoteLog(image, { type: _, ...deleted }) {
    const { remoteLogIds, remoteManifests, remoteStartOffsets, deletedRemoteLogs } = image
    const { remoteLogId, topicId } = deleted
    if (remoteLogIds.get(topicId) === remoteLogId) remoteLogIds.delete(topicId)
    remoteManifests.delete(remoteLogId)
    remoteStartOffsets.delete(remoteLogId)
    deletedRemoteLogs.set(remoteLogId, deleted)
  },
  remoteLogDeletionConfirmed(image, { remoteLogId }) {
    image.deletedRemoteLogs.delete(remoteLogId)
  },
  remoteStore(image, { storeId, backupStamp }) {
    image.remoteStoreId = storeId
    image.backupStamp = backupStamp
  },
  clusterRestore(image, { type: _, ...restore }) {
    image.restore = restore
  },
  deletedTopicIds(image, { topicIds }) {
    for (const topicId of topicIds) trackDeletedId(image, topicId)
  },
  change() {},
  quorumLeader() {},
}

/** Deleted topic ids are retained because a createTopic may be retried for 30 s. */
const maxDeletedIds = 10_000

function trackDeletedId({ deletedIds }: MetadataImage, topicId: TopicId): void {
  deletedIds.add(topicId)
  for (const oldest of deletedIds) {
    if (deletedIds.size <= maxDeletedIds) break
    deletedIds.delete(oldest)
  }
}

function replicaBrokersOf({ partitions }: TopicImage): NodeId[] {
  const pendingBrokers = partitions.flatMap((partition) => [
    ...partition.replicas,
    ...partition.removedReplicas,
  ])
  return [...new Set(pendingBrokers)]
}

function confirmTopic(image: MetadataImage, deleted: DeletedTopic, nodeId: NodeId): void {
  const pendingBrokers = deleted.pendingBrokers.filter((id) => id !== nodeId)
  if (pendingBrokers.length > 0)
    image.deletedTopics.set(deleted.topicId, { ...deleted, pendingBrokers })
  else image.deletedTopics.delete(deleted.topicId)
}

function confirmPartition(topic: TopicImage, partition: number, nodeId: NodeId): void {
  const before = topic.partitions[partition]
  if (!before?.removedReplicas.includes(nodeId)) return
  const removedReplicas = before.removedReplicas.filter((id) => id !== nodeId)
  topic.partitions[partition] = { ...before, removedReplicas }
}

/** The only function that changes an image. */
export function replay(image: MetadataImage, record: MetadataRecord): void {
  const apply = handlers[record.type] as (image: MetadataImage, record: MetadataRecord) => void
  apply(image, record)
}
