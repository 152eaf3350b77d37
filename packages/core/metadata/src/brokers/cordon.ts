/** A cordoned broker keeps its replicas, but receives no new ones (KIP-1066). */
import { cordonKey, type NodeId, resourceTypes } from '@naru/model'
import type { MetadataImage } from '../image.ts'
import type { MetadataRecord } from '../records/records.ts'
import { dynamicBrokerSetting } from '../settings/broker-settings.ts'

export function isCordoned(image: MetadataImage, nodeId: NodeId): boolean {
  return dynamicBrokerSetting(image, nodeId, cordonKey) === '*'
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

export function uncordonRecords(image: MetadataImage, nodeId: NodeId): MetadataRecord[] {
  if (!isCordoned(image, nodeId)) return []
  const resource = { resourceType: resourceTypes.broker, resourceName: String(nodeId) }
  return [{ type: 'config', ...resource, name: cordonKey, value: null }]
}
