/**
 * Registers dedicated controllers (`process.roles=controller`, KIP-919). A controller has no
 * session and no epoch: Raft tracks its liveness, and identifies it by its metadata directory.
 */
import { type KafkaError, kafkaErrors, type NodeId, type Result } from '@naru/model'
import { uncordonRecords } from '../brokers/cordon.ts'
import { validateFeatureLevels } from '../brokers/registration.ts'
import type { DecideContext } from '../controller-settings.ts'
import type { Decision } from '../decision.ts'
import type { ControllerImage, MetadataImage } from '../image.ts'
import type { MetadataRecord } from '../records/records.ts'

export interface ControllerRegistration extends ControllerImage {
  /** The directory that is registered so far has stopped replicating the metadata log. */
  readonly isPreviousUnresponsive: boolean
}

/** A broker without replicas may restart as a controller, which ends its broker registration. */
export function decideRegisterController(
  image: MetadataImage,
  { isPreviousUnresponsive, ...controller }: ControllerRegistration,
): Decision<Result<object>> {
  const { nodeId, metadataDirectory, host, port, features } = controller
  const rejection = validateController(image, controller)
  if (rejection !== undefined) return { records: [], response: rejection }
  if (isControllerRegistered(image, controller)) return { records: [], response: {} }
  const stored = image.controllers.get(nodeId)
  if (stored && stored.metadataDirectory !== metadataDirectory && !isPreviousUnresponsive) {
    const message = `Another process is registered as controller ${nodeId} and is still running`
    return { records: [], response: kafkaErrors.DUPLICATE_BROKER_REGISTRATION.withMessage(message) }
  }
  const record = { type: 'controller', nodeId, metadataDirectory, host, port, features } as const
  return { records: [...retireBroker(image, nodeId), record], response: {} }
}

/** The reason why the node cannot be a dedicated controller, whatever else is running. */
export function validateController(
  image: MetadataImage,
  controller: ControllerImage,
): KafkaError | undefined {
  return (
    validateFeatureLevels(image, controller, 'controller') ?? validateNotBroker(image, controller)
  )
}

/** Whether the image has exactly this registration. */
export function isControllerRegistered(image: MetadataImage, controller: ControllerImage): boolean {
  const stored = image.controllers.get(controller.nodeId)
  return stored !== undefined && identityOf(stored) === identityOf(controller)
}

export function decideUnregisterController(
  { pendingVoters }: MetadataImage,
  nodeId: NodeId,
  { voterIds = [] }: DecideContext,
): Decision<Result<object>> {
  if (!voterIds.includes(nodeId) && !pendingVoters.has(nodeId))
    return { records: [{ type: 'unregisterController', nodeId }], response: {} }
  const message = `Controller ${nodeId} is a voter: remove it from the quorum before unregistering it`
  return { records: [], response: kafkaErrors.INVALID_REQUEST.withMessage(message) }
}

function validateNotBroker(
  image: MetadataImage,
  { nodeId, metadataDirectory }: ControllerImage,
): KafkaError | undefined {
  const broker = image.brokers.get(nodeId)
  if (broker === undefined) return undefined
  const reject = (reason: string) =>
    kafkaErrors.INVALID_REGISTRATION.withMessage(
      `Node ${nodeId} cannot be a dedicated controller: ${reason}`,
    )
  if (broker.metadataDirectory !== metadataDirectory)
    return reject(`node.id ${nodeId} is registered by a broker with another directory`)
  const count = countReplicas(image, nodeId)
  return count === 0 ? undefined : reject(`it is a broker with replicas of ${count} partition(s)`)
}

function countReplicas({ topics }: MetadataImage, nodeId: NodeId): number {
  let count = 0
  for (const { partitions } of topics.values()) {
    for (const { replicas } of partitions) if (replicas.includes(nodeId)) count++
  }
  return count
}

/**
 * A running node locks its metadata directory. The controller has registered with the broker's
 * directory, so the broker must have exited, even if it is not fenced yet.
 */
function retireBroker(image: MetadataImage, nodeId: NodeId): MetadataRecord[] {
  const broker = image.brokers.get(nodeId)
  if (broker === undefined) return []
  const records: MetadataRecord[] = [
    ...uncordonRecords(image, nodeId),
    { type: 'unregisterBroker', nodeId, brokerEpoch: broker.brokerEpoch },
  ]
  // The node may be waiting to get its vote back after a disk replacement. `unregisterBroker`
  // cancels that, so the entry is written again.
  const directoryId = image.pendingVoters.get(nodeId)
  if (directoryId !== undefined)
    records.push({ type: 'pendingVoter', nodeId, directoryId, isPending: true })
  return records
}

function identityOf({ metadataDirectory, host, port, features }: ControllerImage): string {
  const ranges = features.map(({ name, min, max }) => [name, min, max])
  return JSON.stringify([metadataDirectory, host, port, ranges])
}
