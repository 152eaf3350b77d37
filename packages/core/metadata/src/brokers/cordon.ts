/** A cordoned broker or log directory keeps its replicas, but receives no new ones (KIP-1066). */
import { cordonKey, listOf, type NodeId, resourceTypes } from '@naru/model'
import { configKey, type MetadataImage } from '../image.ts'
import type { MetadataRecord } from '../records/records.ts'
import { dynamicBrokerSetting } from '../settings/broker-settings.ts'
import type { ConfigChange } from '../settings/setting-changes.ts'

/**
 * Only a broker can resolve the paths in its `cordoned.log.dirs`. It reports their ids, which are
 * stored beside its configs, so they outlast its registration. Clients never see this key.
 */
const directoryIdsKey = 'naru.cordoned.directory.ids'
/** The dynamic `cordoned.log.dirs` before `*` was appended: a JSON string, or null. Also hidden. */
const replacedKey = 'naru.replaced.cordons'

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

/**
 * Resolves a change of `cordoned.log.dirs`. The value `*` cordons the whole broker, and cannot be
 * listed beside paths. Appending `*` therefore saves the current value in a hidden config, and
 * subtracting `*` restores it. Both are safe to retry. Returns the change to apply, and the records
 * that update the hidden config.
 */
export function resolveCordonChange(
  image: MetadataImage,
  nodeId: NodeId,
  change: ConfigChange,
): { readonly change: ConfigChange; readonly records: readonly MetadataRecord[] } {
  const current = dynamicBrokerSetting(image, nodeId, cordonKey) ?? null
  const stored = dynamicBrokerSetting(image, nodeId, replacedKey) ?? null
  const replaced = current === '*' ? stored : null
  const remember = (value: string | null) =>
    value === stored ? [] : [configRecord(nodeId, replacedKey, value)]
  const assign = (value: string | null) =>
    ({ name: cordonKey, operation: value === null ? 'delete' : 'set', value }) as const
  if (change.value === '*' && change.operation === 'append')
    return { change: assign('*'), records: remember(replaced ?? JSON.stringify(current)) }
  if (change.value !== '*' || change.operation !== 'subtract')
    return { change, records: remember(null) }
  const restored: string | null = current === '*' ? JSON.parse(replaced ?? 'null') : current
  // If the saved value is `*` too, it stays saved. Otherwise a retry of this request would remove a
  // cordon that existed before the append.
  return { change: assign(restored), records: remember(restored === '*' ? replaced : null) }
}

export function uncordonRecords(image: MetadataImage, nodeId: NodeId): MetadataRecord[] {
  const configs = image.configs.get(configKey(resourceTypes.broker, String(nodeId)))
  return [cordonKey, directoryIdsKey, replacedKey]
    .filter((name) => configs?.has(name))
    .map((name) => configRecord(nodeId, name, null))
}

function configRecord(nodeId: NodeId, name: string, value: string | null): MetadataRecord {
  const resource = { resourceType: resourceTypes.broker, resourceName: String(nodeId) }
  return { type: 'config', ...resource, name, value }
}
