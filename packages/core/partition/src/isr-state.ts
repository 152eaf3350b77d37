/**
 * The leader's view of a partition's in-sync replicas (ISR) while it is changing them.
 *
 * The controller stores the ISR and elects leaders from it, and the leader only proposes changes.
 * Until the leader learns the outcome, either the old or the new set may be in force, so a record
 * is committed only when the members of both have it. That union is the *maximal* ISR (KIP-497). A
 * proposal names the *partition epoch*, the version of the partition's metadata, on which it is
 * based. Only a higher epoch proves that the controller can no longer apply it.
 *
 * Invariant: the maximal ISR includes the committed ISR and every replica that was proposed in the
 * current partition epoch. At most one proposal awaits its response.
 *
 * Example: at epoch 8, the ISR is {1, 2}, and the leader proposes {1, 2, 3}. The request times out,
 * but may still arrive, so the leader keeps waiting for replica 3. If 3 now fails, the leader
 * proposes {1, 2} with `bump`. The controller commits that as epoch 9, which invalidates the first
 * request, and the maximal ISR is {1, 2} again.
 */
import { assert } from '@naru/base'
import type { NodeId } from '@naru/model'

export interface IsrProposal {
  readonly partitionEpoch: number
  readonly members: readonly NodeId[]
  /** Whether all members have flushed all committed records. */
  readonly hasFlushed: boolean
  /** Asks for a new partition epoch although the ISR is the same, to void earlier proposals. */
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
    assert(
      [...this.#members, ...members].every((id) => this.#maximal.includes(id)),
      () => `The maximal ISR [${this.#maximal}] must include [${this.#members}] and [${members}]`,
    )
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
