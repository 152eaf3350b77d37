/**
 * Gives a node its vote back after its disk was replaced. A voter is identified by its node id and
 * its directory id, so the lost directory must leave the voter set and the new one must join. In
 * between, `pendingVoters` records that the node is owed a vote. `nextVoterStep` picks the steps.
 */

import { SerialQueue } from '@naru/async'
import type { Clock, Logger, Timer } from '@naru/base'
import {
  type Command,
  impairedVoters,
  type MetadataImage,
  type MetadataRecord,
  nextVoterStep,
  type VoterStep,
} from '@naru/metadata'
import { isError, type VoterKey } from '@naru/model'
import { ConsensusError } from '../errors.ts'
import type { QuorumRejection } from '../quorum/quorum-operations.ts'
import type { RaftNode } from '../quorum/raft-node.ts'
import { replicaKey, voterKeyOf } from '../quorum/replica-key.ts'

/** Interval for checking whether a waiting replacement has become safe. */
const checkIntervalMs = 100

const triggers: ReadonlySet<MetadataRecord['type']> = new Set([
  'broker',
  'brokerState',
  'controller',
  'feature',
  'pendingVoter',
])

export interface VoterReplacementOptions {
  readonly clock: Clock
  readonly logger: Logger
  /** The committed metadata. */
  readonly image: MetadataImage
  readonly node: Pick<RaftNode, 'raft' | 'changeVoters'>
  /** A voter that has responded within this time is alive, and keeps its vote. */
  readonly silenceMs: number
  readonly submit: (command: Command) => Promise<{ result: object }>
}

export class VoterReplacement {
  readonly #options: VoterReplacementOptions
  /** Serializes the steps and the operator's removals, so that no step undoes a removal. */
  readonly #queue = new SerialQueue()
  #timer: Timer | undefined
  #isStopped = false

  constructor(options: VoterReplacementOptions) {
    this.#options = options
    this.#schedule(0)
  }

  /** Called after metadata records are applied. */
  onMetadataApplied(records: readonly MetadataRecord[]): void {
    if (records.some(({ type }) => triggers.has(type))) this.#schedule(0)
  }

  /**
   * Removes a voter for an operator by calling `change`, and cancels its replacement. A node that
   * is owed a vote is identified by its lost directory.
   */
  remove(
    voter: VoterKey,
    change: () => Promise<QuorumRejection | undefined>,
  ): Promise<QuorumRejection | undefined> {
    return this.#queue.run(async () => {
      const { image, node } = this.#options
      const hasVote = this.#voters.some(({ nodeId }) => nodeId === voter.nodeId)
      const isOwed = !hasVote && image.pendingVoters.get(voter.nodeId) === voter.directoryId
      const isVoter = node.raft.voters.includes(replicaKey(voter))
      if (image.pendingVoters.has(voter.nodeId) && (isOwed || isVoter)) {
        const { nodeId, directoryId } = voter
        await this.#execute({ kind: 'release', nodeId, directoryId })
      }
      return isOwed ? undefined : change()
    })
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  get #voters(): VoterKey[] {
    return this.#options.node.raft.voters.map(voterKeyOf)
  }

  #schedule(delayMs: number): void {
    const { clock, image } = this.#options
    if (this.#isStopped || this.#timer !== undefined) return
    const hasWork =
      image.pendingVoters.size > 0 || impairedVoters(image, this.#voters, () => false).length > 0
    if (hasWork) this.#timer = clock.setTimer(delayMs, () => void this.#run())
  }

  async #run(): Promise<void> {
    let hasAdvanced = false
    try {
      hasAdvanced = await this.#queue.run(async () => {
        const step = this.#nextStep()
        return step !== undefined && this.#execute(step)
      })
    } catch (error) {
      // Either Raft rejected the step for now, or the next controller continues.
      if (!(error instanceof ConsensusError)) throw error
    }
    this.#timer = undefined
    this.#schedule(hasAdvanced ? 0 : checkIntervalMs)
  }

  #nextStep(): VoterStep | undefined {
    const { clock, image, node, silenceMs } = this.#options
    const { voters, progress, log } = node.raft
    if (this.#isStopped || node.raft.votersAt(log.commitIndex) !== voters) return undefined
    // The leader has no progress of its own, and is never silent.
    const isSilent = (replica: VoterKey) => {
      const lastContactMs = progress.get(replicaKey(replica))?.lastContactMs
      return lastContactMs !== undefined && clock.monotonic() - lastContactMs >= silenceMs
    }
    const isCaughtUp = (replica: VoterKey) => {
      const tracked = progress.get(replicaKey(replica))
      if (tracked === undefined) return voters.includes(replicaKey(replica))
      return tracked.state === 'replicate' && !tracked.isRecovering && !isSilent(replica)
    }
    return nextVoterStep(image, { voters: this.#voters, isSilent, isCaughtUp })
  }

  /** Resolves with whether the step is committed. */
  async #execute({ kind, ...voter }: VoterStep): Promise<boolean> {
    const { node, submit, logger } = this.#options
    const key = replicaKey(voter)
    if (kind === 'add') await node.changeVoters({ add: key }).applied
    else if (kind === 'remove') await node.changeVoters({ remove: key }).applied
    else {
      const isPending = kind === 'reserve'
      const { result } = await submit({ type: 'setPendingVoter', ...voter, isPending })
      if (isError(result)) return false
    }
    logger.info('voter-replacement', { step: kind, ...voter })
    return true
  }
}
