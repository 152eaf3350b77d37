/** Test fixture: the leader of replicas 1, 2 and 3, with fake broker metadata and log offsets. */
import { type Impairment, impairments, isError, type NodeId, type Result } from '@naru/model'
import type { PartitionRegistration } from '../cluster-state.ts'
import type { FollowerProgress, ReplicaOffsets } from '../follower-progress.ts'
import type { IsrProposal } from '../isr-state.ts'
import { LeaderEpochs } from '../leader-epochs.ts'
import { FollowerLinks } from '../links/follower-links.ts'
import { PartitionLeader } from '../partition-leader.ts'
import type { SubscriptionRequest, SubscriptionResult } from '../subscription.ts'

export const maxLagMs = 5_000

export const healthy: PartitionRegistration = {
  replicas: [1, 2, 3],
  isr: [1, 2, 3],
  leaderEpoch: 4,
  partitionEpoch: 9,
  minIsr: 2,
  isFlushed: true,
  isRecovering: false,
}

/** Returns the offsets of a log, which is fully flushed by default. */
export function offsets(logEndOffset: bigint, flushedOffset = logEndOffset): ReplicaOffsets {
  return { logEndOffset, flushedOffset }
}

export class TestLeader {
  readonly leader: PartitionLeader
  readonly links = new FollowerLinks(maxLagMs)
  readonly epochs = new LeaderEpochs()
  readonly brokerEpochs = new Map<NodeId, bigint>([
    [1, 101n],
    [2, 102n],
    [3, 103n],
  ])
  readonly inactive = new Set<NodeId>()
  readonly unreachable = new Set<NodeId>()
  /** The brokers that are shards of one host. */
  readonly siblings = new Set<NodeId>()
  readonly demoted = new Map<NodeId, Impairment>()
  nowMs: number

  /** `endOffset` is the epoch start offset. All earlier records belong to epoch 3. */
  constructor(
    changes: Partial<PartitionRegistration> = {},
    { endOffset = 0n, highWatermark = 0n, startOffset = 0n, nowMs = 0 } = {},
  ) {
    const registration = { ...healthy, ...changes }
    this.nowMs = nowMs
    if (endOffset > 0n) this.epochs.assign(3, startOffset)
    this.epochs.assign(registration.leaderEpoch, endOffset)
    this.leader = new PartitionLeader({
      nodeId: 1,
      topicId: 't',
      links: this.links,
      registration,
      offsets: { logStartOffset: startOffset, highWatermark, logEndOffset: endOffset },
      brokers: {
        epochOf: (nodeId) => this.brokerEpochs.get(nodeId),
        isActive: (nodeId) => this.brokerEpochs.has(nodeId) && !this.inactive.has(nodeId),
        isReachable: (nodeId) => !this.unreachable.has(nodeId),
        shareHost: (a, b) => a !== b && this.siblings.has(a) && this.siblings.has(b),
        impairmentOf: (nodeId) => this.demoted.get(nodeId) ?? impairments.none,
      },
      maxLagMs,
      nowMs,
    })
    this.leader.updateLocalOffsets(offsets(endOffset))
  }

  /** Appends up to `endOffset` on the leader and flushes up to `flushedOffset`. */
  write(endOffset: bigint, flushedOffset = endOffset): void {
    this.leader.onAppend(endOffset)
    this.leader.updateLocalOffsets(offsets(endOffset, flushedOffset))
  }

  request(nodeId: NodeId, logEndOffset: bigint, changes: Partial<SubscriptionRequest> = {}) {
    const { leader, brokerEpochs } = this
    return {
      nodeId,
      brokerEpoch: brokerEpochs.get(nodeId) ?? 0n,
      leaderEpoch: leader.leaderEpoch,
      lastEpoch: logEndOffset === 0n ? -1 : (this.epochs.epochOf(logEndOffset - 1n) ?? -1),
      ...offsets(logEndOffset),
      ...changes,
    }
  }

  subscribe(request: SubscriptionRequest): Result<SubscriptionResult> {
    return this.leader.subscribe(request, this.epochs, this.nowMs)
  }

  /** Subscribes a follower whose log is a prefix of the leader's. */
  follow(nodeId: NodeId, logEndOffset: bigint, flushedOffset = logEndOffset): FollowerProgress {
    const response = this.subscribe(this.request(nodeId, logEndOffset, { flushedOffset }))
    if (isError(response)) throw new Error(`Broker ${nodeId} cannot subscribe: ${response.name}`)
    if (response.kind !== 'accepted')
      throw new Error(
        `Expected the subscription of broker ${nodeId} to be accepted, got ${response.kind}`,
      )
    return response.progress
  }

  acknowledge(
    progress: FollowerProgress,
    logEndOffset: bigint,
    flushedOffset = logEndOffset,
  ): boolean {
    return this.leader.updateFollowerOffsets(
      progress,
      offsets(logEndOffset, flushedOffset),
      this.nowMs,
    )
  }

  /** The ISR change that the leader would send to the controller. */
  propose(): IsrProposal | undefined {
    return this.leader.takeProposal(this.nowMs)
  }

  /** Applies a controller change with the next partition epoch. */
  updateRegistration(changes: Partial<PartitionRegistration>): void {
    const { registration, isr } = this.leader
    const partitionEpoch = isr.partitionEpoch + 1
    this.leader.updateRegistration({ ...registration, partitionEpoch, ...changes }, this.nowMs)
  }
}
