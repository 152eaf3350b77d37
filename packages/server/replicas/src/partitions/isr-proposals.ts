/** Batches ISR changes into AlterPartition requests, with one request in flight at a time. */
import { type Clock, type Logger, sleep } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import { isError, type NodeId } from '@naru/model'
import type { IsrProposal } from '@naru/partition'
import type { LeaderReplica } from '@naru/replication'
import type { LocalReplica } from './local-replica.ts'

const maxPartitions = 2_000
const requestTimeoutMs = 5_000
/** Backoff after a rejection, which usually means that newer metadata is about to arrive. */
const retryBackoffMs = 100

export interface IsrProposalsOptions {
  readonly nodeId: NodeId
  readonly metadata: Pick<MetadataRuntime, 'submit' | 'membership'>
  readonly clock: Clock
  readonly logger: Logger
}

interface PendingProposal {
  readonly replica: LocalReplica
  readonly leaderReplica: LeaderReplica
  readonly proposal: IsrProposal
}

export class IsrProposals {
  readonly #options: IsrProposalsOptions
  readonly #pending = new Set<LocalReplica>()
  /**
   * Rejected proposals back off; otherwise the leader would resend them on every acknowledgement.
   */
  readonly #backingOff = new Set<LocalReplica>()
  #isInFlight = false

  constructor(options: IsrProposalsOptions) {
    this.#options = options
  }

  /** Enqueues a leader that has a pending ISR change. */
  add(replica: LocalReplica): void {
    if (this.#backingOff.has(replica)) return
    this.#pending.add(replica)
    this.#schedule()
  }

  #schedule(): void {
    if (this.#isInFlight || this.#pending.size === 0) return
    this.#isInFlight = true
    this.#options.clock.setImmediate(() => {
      void this.#propose().finally(() => {
        this.#isInFlight = false
        this.#schedule()
      })
    })
  }

  async #propose(): Promise<void> {
    const { nodeId, metadata, clock, logger } = this.#options
    const { brokerEpoch } = metadata.membership
    if (brokerEpoch === undefined) {
      // Until this process is registered, the metadata refers to the previous incarnation.
      await sleep(clock, retryBackoffMs)
      return
    }
    const proposed = this.#nextBatch()
    if (proposed.length === 0) return
    const partitions = proposed.map(toPartitionRequest)
    const request = { type: 'alterPartition', nodeId, brokerEpoch, partitions } as const
    const response = await metadata.submit(request, requestTimeoutMs)
    // Accepted proposals are in the metadata by now, and adopted by the leaders.
    if (isError(response)) logger.warn('alter-partition-failed', { reason: response.name })
    const unresolved = proposed.filter(({ leaderReplica, proposal }) => {
      leaderReplica.core.onProposalFailed(proposal)
      return leaderReplica.core.isProposalDue && !leaderReplica.isClosed
    })
    if (unresolved.length === 0) return
    for (const { replica } of unresolved) this.#backingOff.add(replica)
    clock.setTimer(retryBackoffMs, () => {
      for (const { replica } of unresolved) {
        this.#backingOff.delete(replica)
        this.add(replica)
      }
    })
  }

  #nextBatch(): PendingProposal[] {
    const proposed: PendingProposal[] = []
    const nowMs = this.#options.clock.monotonic()
    for (const replica of this.#pending) {
      if (proposed.length >= maxPartitions) break
      this.#pending.delete(replica)
      const { leaderReplica } = replica
      const proposal = leaderReplica?.core.takeProposal(nowMs)
      if (leaderReplica !== undefined && proposal !== undefined)
        proposed.push({ replica, leaderReplica, proposal })
    }
    return proposed
  }
}

function toPartitionRequest({ replica, leaderReplica, proposal }: PendingProposal) {
  const { core } = leaderReplica
  return {
    topicId: replica.topicId,
    partition: replica.partition,
    leaderEpoch: core.leaderEpoch,
    partitionEpoch: proposal.partitionEpoch,
    isr: proposal.members.map((id) => ({ nodeId: id, brokerEpoch: core.brokerEpochOf(id) })),
    isRecovering: core.registration.isRecovering && !core.isRecovered,
    hasFlushed: proposal.hasFlushed,
    bump: proposal.bump,
  }
}
