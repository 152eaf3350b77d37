/** A cordoned broker or log directory keeps its replicas, but receives no new ones (KIP-1066). */
import { cordonKey, listOf, type NodeId, resourceTypes } from '@naru/model'
import { configKey, type MetadataImage } from '../image.ts'
import type { MetadataRecord } from '../records/records.ts'
import { dynamicBrokerSetting } from '../settings/broker-settings.ts'

/**
 * Only a broker can resolve the paths in its `cordoned.log.dirs`. It reports their ids, which are
 * stored beside its configs, so they outlast its registration. Clients never see this key.
 */
const directoryIdsKey = 'naru.cordoned.directory.ids'

export function cordonedDirectories(image: MetadataImage, nodeId: NodeId): string[] {
  return listOf(dynamicBrokerSetting(image, nodeId, directoryIdsKey) ?? '')
}

/** Whether all online log directories of the broker are cordoned. */
export function isCordoned(image: MetadataImage, nodeId: NodeId): boolean {
  if (dynamicBrokerSetting(image, nodeId, cordonKey) === '*') return true
  return (
    cordonedDirectories(image, nodeId).length > 0 && openDirectories(image, nodeId).length === 0
  )
}

/** The log directories of a broker that are online and not cordoned. */
export function openDirectories(image: MetadataImage, nodeId: NodeId): string[] {
  const broker = image.brokers.get(nodeId)
  const closed = [...(broker?.offlineDirectories ?? []), ...cordonedDirectories(image, nodeId)]
  return (broker?.directories ?? []).filter((id) => !closed.includes(id))
}

/** The reason why one of the brokers cannot receive a new replica, if any. */
export function validateNewReplicas(
  image: MetadataImage,
  nodeIds: readonly NodeId[],
): string | undefined {
  const unknownId = nodeIds.find((nodeId) => !image.brokers.has(nodeId))
  if (unknownId !== undefined) return `Broker ${unknownId} is not registered`
  const cordonedId = nodeIds.find((nodeId) => isCordoned(image, nodeId))
  if (cordonedId === undefined) return undefined
  return `Broker ${cordonedId} is cordoned and accepts no new replicas`
}

export function cordonedDirectoriesRecord(
  nodeId: NodeId,
  directories: readonly string[],
): MetadataRecord {
  return configRecord(nodeId, directoryIdsKey, directories.join(',') || null)
}

export function uncordonRecords(image: MetadataImage, nodeId: NodeId): MetadataRecord[] {
  const configs = image.configs.get(configKey(resourceTypes.broker, String(nodeId)))
  return [cordonKey, directoryIdsKey]
    .filter((name) => configs?.has(name))
    .map((name) => configRecord(nodeId, name, null))
}

function configRecord(nodeId: NodeId, name: string, value: string | null): MetadataRecord {
  const resource = { resourceType: resourceTypes.broker, resourceName: String(nodeId) }
  return { type: 'config', ...resource, name, value }
}
