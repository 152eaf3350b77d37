import { checkInvariant } from '../raft/raft-oracle.ts'

/** One transaction. Its id is the value of its records and the offset that it commits. */
export class Transaction {
  readonly id: number
  /** Whether the producer has requested a commit, and whether it had been fenced by then. */
  commitRequest: 'none' | 'valid' | 'fenced' = 'none'
  isCommitAcknowledged = false
  #outcome: { readonly isCommit: boolean; readonly source: string } | undefined

  constructor(id: number) {
    this.id = id
  }

  /** Records the outcome according to a marker or a response. */
  observe(isCommit: boolean, source: string): void {
    this.#outcome ??= { isCommit, source }
    const first = this.#outcome
    const detail = () => `transaction ${this.id} ${isCommit ? 'committed' : 'aborted'} in ${source}`
    checkInvariant(
      first.isCommit === isCommit,
      'transactions are atomic',
      () => `${detail()}, but not in ${first.source}`,
    )
    if (!isCommit) return
    checkInvariant(this.commitRequest !== 'none', 'a transaction commits only on request', detail)
    checkInvariant(this.commitRequest !== 'fenced', 'a fenced producer cannot commit', detail)
  }
}
