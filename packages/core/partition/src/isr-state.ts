/**
 * The leader's view of the ISR: the committed ISR and every proposal that the controller may have
 * committed since. A proposal can take effect until a higher partition epoch is observed, so the
 * high watermark waits for their union (maximal ISR, KIP-497).
 */
import { assert } from '@naru/base'
import type { NodeId } from '@naru/model'

export interface IsrProposal {
  readonly partitionEpoch: number
  readonly members: readonly NodeId[]
  /** Whether all members have flushed all committed records. */
  readonly hasFlushed: boolean
  /** Only bumps the partition epoch, which fences all earlier proposals. */
  readonly bump: boolean
}

export class IsrState {
  #partitionEpoch: number
  #members: readonly NodeId[]
  #maximal: readonly NodeId[]
  #pending: IsrProposal | undefined

  constructor(committed: { readonly partitionEpoch: number; readonly isr: readonly NodeId[] }) {
    this.#partitionEpoch = committed.partitionEpoch
    this.#members = committed.isr
    this.#maximal = committed.isr
  }

  get partitionEpoch(): number {
    return this.#partitionEpoch
  }

  /** The committed ISR. */
  get members(): readonly NodeId[] {
    return this.#members
  }

  /** The committed ISR plus every replica that may have been added. */
  get maximal(): readonly NodeId[] {
    return this.#maximal
  }

  /** Whether a proposal is in flight. There is at most one. */
  get isPending(): boolean {
    return this.#pending !== undefined
  }

  /** Whether a proposed expansion may still be committed. */
  get hasUncommittedMembers(): boolean {
    return this.#maximal.length > this.#members.length
  }

  /** Applies committed state. Returns false unless its partition epoch is newer. */
  update(committed: { readonly partitionEpoch: number; readonly isr: readonly NodeId[] }): boolean {
    if (committed.partitionEpoch <= this.#partitionEpoch) return false
    this.#partitionEpoch = committed.partitionEpoch
    this.#members = committed.isr
    this.#maximal = committed.isr
    this.#pending = undefined
    return true
  }

  /** Proposes `members` as the ISR. Undefined if nothing would change. */
  propose(
    members: readonly NodeId[],
    hasFlushed: boolean,
    endsRecovery = false,
  ): IsrProposal | undefined {
    assert(
      this.#pending === undefined,
      'Cannot make a second proposal while an ISR change is in flight',
    )
    const isSame = sameMembers(members, this.#members)
    if (isSame && !hasFlushed && !endsRecovery && !this.hasUncommittedMembers) return undefined
    const { partitionEpoch } = this
    this.#pending = {
      partitionEpoch,
      members,
      hasFlushed,
      bump: isSame && this.hasUncommittedMembers,
    }
    const added = members.filter((id) => !this.#maximal.includes(id))
    if (added.length > 0) this.#maximal = [...this.#maximal, ...added]
    return this.#pending
  }

  /**
   * Records a rejection or timeout; the proposal may still take effect. Returns false if it is no
   * longer the pending proposal.
   */
  onProposalFailed(proposal: IsrProposal): boolean {
    if (this.#pending !== proposal) return false
    this.#pending = undefined
    return true
  }
}

function sameMembers(a: readonly NodeId[], b: readonly NodeId[]): boolean {
  return a.length === b.length && a.every((id) => b.includes(id))
}
