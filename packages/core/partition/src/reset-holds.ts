/**
 * Keeps retention from outrunning a follower that resets its log (rule D16). If the leader's log
 * start offset advanced during every reset, the follower would be out of range again each time.
 */
import type { NodeId } from '@naru/model'
import type { FollowerProgress } from './follower-progress.ts'

/** A stuck follower must not fill the leader's disk. */
const maxHoldMs = 30_000

interface Leader {
  readonly followers: ReadonlyMap<NodeId, FollowerProgress>
  readonly isr: { readonly members: readonly NodeId[] }
}

export class ResetHolds {
  readonly #leader: Leader
  readonly #holds = new Map<NodeId, { readonly offset: bigint; readonly untilMs: number }>()

  constructor(leader: Leader) {
    this.#leader = leader
  }

  /** Called when a follower is told to restart at `offset`. A repetition extends no hold. */
  onReset(nodeId: NodeId, offset: bigint, nowMs: number): void {
    this.#holds.getOrInsert(nodeId, { offset, untilMs: nowMs + maxHoldMs })
  }

  /** Lowers the offset up to which retention may delete to what those followers still need. */
  limit(offset: bigint, nowMs: number): bigint {
    const { followers, isr } = this.#leader
    let limit = offset
    for (const [nodeId, hold] of this.#holds) {
      const progress = followers.get(nodeId)
      const needed = progress?.hasEnded === false ? progress.logEndOffset : hold.offset
      if (nowMs > hold.untilMs || isr.members.includes(nodeId)) this.#holds.delete(nodeId)
      else if (needed < limit) limit = needed
    }
    return limit
  }
}
