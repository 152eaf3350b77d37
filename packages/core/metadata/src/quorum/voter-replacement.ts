/**
 * Moves the vote of a lost directory to the node's new one (R11). Raft changes one voter at a time
 * (R10), so a replacement has four steps, which any controller can continue:
 *
 * 1. `reserve` records that the node is owed a vote.
 * 2. `remove` takes the lost directory out of the voter set.
 * 3. `add` makes the new directory a voter.
 * 4. `release` deletes the record.
 *
 * The removal comes first, because a set with both directories would need a larger majority: the
 * loss of the new disk would then cost three voters their quorum for good.
 *
 * The numbered rules are in docs/internals/REPLICATION.md.
 */
import {
  type ImpairedVoter,
  kafkaErrors,
  type NodeId,
  type Result,
  type VoterKey,
} from '@naru/model'
import type { Decision } from '../decision.ts'
import type { MetadataImage } from '../image.ts'
import { isActive } from '../partitions/replicas.ts'
import { isBrokerOnly, metadataDirectoryOf } from './roles.ts'

export interface VoterStep extends VoterKey {
  readonly kind: 'reserve' | 'remove' | 'add' | 'release'
}

/** The leader's view of the quorum, while no voter change is in progress. */
export interface QuorumState {
  readonly voters: readonly VoterKey[]
  /** Whether the replica has not responded for so long that its process is presumed dead. */
  isSilent(replica: VoterKey): boolean
  isCaughtUp(replica: VoterKey): boolean
}

/** The next step that is safe now, if any. Finishes a replacement before it starts another. */
export function nextVoterStep(image: MetadataImage, quorum: QuorumState): VoterStep | undefined {
  const successorOf = (nodeId: NodeId) => {
    const broker = image.brokers.get(nodeId)
    const directoryId = metadataDirectoryOf(image, nodeId)
    if (directoryId === undefined || isBrokerOnly(image, nodeId)) return undefined
    if (broker !== undefined && !isActive(broker)) return undefined
    const successor = { nodeId, directoryId }
    return quorum.isCaughtUp(successor) ? successor : undefined
  }
  for (const [nodeId, directoryId] of image.pendingVoters) {
    const votes = quorum.voters.filter((voter) => voter.nodeId === nodeId)
    if (votes.some((voter) => isReplaced(image, voter))) continue
    if (votes.length > 0) return { kind: 'release', nodeId, directoryId }
    const successor = successorOf(nodeId)
    if (successor !== undefined) return { kind: 'add', ...successor }
  }
  const lost = quorum.voters.find(
    (voter) =>
      isReplaced(image, voter) && quorum.isSilent(voter) && successorOf(voter.nodeId) !== undefined,
  )
  return lost && { kind: image.pendingVoters.has(lost.nodeId) ? 'remove' : 'reserve', ...lost }
}

/** The nodes that should have a vote but cannot use it, even while they run. Sorted by id. */
export function impairedVoters(
  image: MetadataImage,
  voters: readonly VoterKey[],
  isRecovering: (voter: VoterKey) => boolean,
): ImpairedVoter[] {
  const impaired: ImpairedVoter[] = []
  for (const voter of voters) {
    if (isReplaced(image, voter)) impaired.push({ ...voter, reason: 'replaced' })
    else if (isRecovering(voter)) impaired.push({ ...voter, reason: 'recovering' })
  }
  for (const [nodeId, directoryId] of image.pendingVoters) {
    const hasVote = voters.some((voter) => voter.nodeId === nodeId)
    if (!hasVote) impaired.push({ nodeId, directoryId, reason: 'pending' })
  }
  return impaired.sort((a, b) => a.nodeId - b.nodeId)
}

export function decidePendingVoter(
  image: MetadataImage,
  { nodeId, directoryId, isPending }: VoterKey & { readonly isPending: boolean },
): Decision<Result<object>> {
  if (image.pendingVoters.has(nodeId) === isPending) return { records: [], response: {} }
  if (metadataDirectoryOf(image, nodeId) === undefined && isPending) {
    const message = `Broker ${nodeId} is not registered`
    return { records: [], response: kafkaErrors.BROKER_ID_NOT_REGISTERED.withMessage(message) }
  }
  return { records: [{ type: 'pendingVoter', nodeId, directoryId, isPending }], response: {} }
}

/** Whether the voter's node has registered with another metadata directory. */
function isReplaced(image: MetadataImage, { nodeId, directoryId }: VoterKey): boolean {
  return (metadataDirectoryOf(image, nodeId) ?? directoryId) !== directoryId
}
