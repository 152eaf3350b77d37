/**
 * Storage stamps. A broker that has written to a directory raises the stamp stored there,
 * and then reports it. A directory with a lower stamp than the reported one is an older copy.
 * See docs/internals/RESTORED-STORAGE.md.
 */
import { isError, type NodeId, type Result } from '@naru/model'
import type { Decision } from '../decision.ts'
import type { MetadataImage } from '../image.ts'
import { type BrokerKey, currentBroker } from './brokers.ts'

export interface StorageStamp {
  /** The id of a log directory, or the {@link metadataStorageId} of a metadata log. */
  readonly storageId: string
  readonly stamp: bigint
}

/** A metadata log is identified like its Raft replica, as `node/directory`. */
export function metadataStorageId(nodeId: NodeId, metadataDirectory: string): string {
  return `${nodeId}/${metadataDirectory}`
}

/** The latest stamp that a broker has reported for `storageId`, or 0. */
export function reportedStamp(image: MetadataImage, nodeId: NodeId, storageId: string): bigint {
  const reported = image.storageStamps.get(nodeId) ?? []
  return reported.find((entry) => entry.storageId === storageId)?.stamp ?? 0n
}

/**
 * Raises the stamps of a node, and forgets those of directories that it no longer has. A
 * dedicated controller has no epoch, and only its metadata log.
 */
export function decideStorageStamps(
  image: MetadataImage,
  request: BrokerKey & { readonly stamps: readonly StorageStamp[] },
): Decision<Result<object>> {
  const controller = image.controllers.get(request.nodeId)
  const broker = controller ? { ...controller, directories: [] } : currentBroker(image, request)
  if (isError(broker)) return { records: [], response: broker }
  const { nodeId, metadataDirectory, directories } = broker
  let isRaised = false
  const stamps = [metadataStorageId(nodeId, metadataDirectory), ...directories].map((storageId) => {
    const stamp = reportedStamp(image, nodeId, storageId)
    const requested = request.stamps.find((entry) => entry.storageId === storageId)
    if (requested === undefined || requested.stamp <= stamp) return { storageId, stamp }
    isRaised = true
    return requested
  })
  const records = isRaised ? [{ type: 'storageStamps', nodeId, stamps } as const] : []
  return { records, response: {} }
}
