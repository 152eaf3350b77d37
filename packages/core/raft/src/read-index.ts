/**
 * Linearizable reads without a log write. The leader records its commit index and confirms its
 * leadership in a heartbeat round that starts after the read (Raft §8, thesis §6.4). Leases are not
 * used, because they are unsafe if the clock stalls.
 */
interface PendingRead {
  readonly id: number
  readonly round: number
  readonly index: bigint
}

export class ReadIndex {
  readonly #limit: number
  /** Reads that wait for the next round. */
  #queued: number[] = []
  #pending: PendingRead[] = []
  #round = 0

  constructor(limit: number) {
    this.#limit = limit
  }

  get round(): number {
    return this.#round
  }

  /** Returns false if the limit on pending reads is reached. */
  add(id: number): boolean {
    if (this.#queued.length + this.#pending.length >= this.#limit) return false
    this.#queued.push(id)
    return true
  }

  /** Starts a round for the queued reads. Returns false if there are none. */
  begin(commitIndex: bigint): boolean {
    if (this.#queued.length === 0) return false
    this.#round++
    const round = this.#round
    this.#pending.push(...this.#queued.map((id) => ({ id, round, index: commitIndex })))
    this.#queued = []
    return true
  }

  /** Returns the reads confirmed by a majority's acknowledgement of `round`. */
  confirm(round: number): { id: number; index: bigint }[] {
    const confirmed = this.#pending.filter((read) => read.round <= round)
    this.#pending = this.#pending.filter((read) => read.round > round)
    return confirmed.map(({ id, index }) => ({ id, index }))
  }

  /** Fails all reads on loss of leadership, and returns their IDs. */
  abandon(): number[] {
    const ids = [...this.#pending.map(({ id }) => id), ...this.#queued]
    this.#pending = []
    this.#queued = []
    return ids
  }
}
