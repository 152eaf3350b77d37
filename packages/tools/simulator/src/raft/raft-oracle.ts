/**
 * The global record of leaders and committed entries, which no single replica has. Throws when an
 * invariant is violated. The numbered rules are in docs/internals/REPLICATION.md.
 */
import { type Entry, type HardState, type Message, majority, type ReplicaKey } from '@naru/raft'

/** The part of a replica's disk that the invariants inspect. */
interface DurableState {
  readonly hardState: HardState
  readonly lastIndex: bigint
  contains(index: bigint, term: bigint): boolean
}

export class Violation extends Error {
  override readonly name = 'Violation'
}

export function checkInvariant(condition: boolean, invariant: string, detail: () => string): void {
  if (!condition) throw new Violation(`${invariant}: ${detail()}`)
}

/** The state after an entry: a hash of all applied entries. */
export function chainHash(previous: number, entry: Entry): number {
  let hash = previous ^ Number(entry.index % 65_521n)
  const text =
    entry.kind === 'data' ? entry.payload : entry.kind === 'voters' ? entry.voters.join(',') : ''
  for (const code of Buffer.from(`${entry.term}${entry.kind}${text}`)) {
    hash = Math.imul(hash ^ code, 0x01000193)
  }
  return hash >>> 0
}

interface Committed {
  readonly term: bigint
  readonly hash: number
  readonly payload: string | undefined
}

export class RaftOracle {
  readonly #leaders = new Map<bigint, ReplicaKey>()
  /** Hash of the log up to (index, term), from the first replica that wrote it. */
  readonly #prefixes = new Map<string, number>()
  readonly #committed = new Map<bigint, Committed>()
  #lastCommitted = 0n

  get lastCommitted(): bigint {
    return this.#lastCommitted
  }

  /** A term has at most one leader (Raft §5.2), which has every committed entry (§5.4). */
  recordLeader(
    replica: ReplicaKey,
    term: bigint,
    termAt: (index: bigint) => bigint | undefined,
    baseIndex: bigint,
  ): void {
    const other = this.#leaders.get(term) ?? replica
    checkInvariant(
      other === replica,
      'election safety',
      () => `${other} and ${replica} in term ${term}`,
    )
    this.#leaders.set(term, replica)
    for (let index = baseIndex + 1n; index <= this.#lastCommitted; index++) {
      const committed = this.#committed.get(index)
      checkInvariant(
        committed === undefined || termAt(index) === committed.term,
        'leader completeness',
        () =>
          `leader ${replica} of term ${term} is missing entry ${index}/${committed?.term}, has term ${termAt(index)}`,
      )
    }
  }

  /** Checks log matching: the same index and term imply the same prefix (§5.3). */
  recordWrite(replica: ReplicaKey, entry: Entry, hash: number): void {
    const key = `${entry.index}/${entry.term}`
    const existing = this.#prefixes.get(key) ?? hash
    checkInvariant(existing === hash, 'log matching', () => `${replica} at ${key}`)
    this.#prefixes.set(key, existing)
  }

  /** All replicas apply the same entry at each index (§5.4.3). */
  recordApplied(replica: ReplicaKey, entry: Entry, hash: number): void {
    const existing = this.#committed.get(entry.index)
    checkInvariant(
      existing === undefined || existing.hash === hash,
      'state machine safety',
      () =>
        `${replica} applied ${entry.index}/${entry.term}, but the committed term is ${existing?.term}`,
    )
    if (existing !== undefined) return
    const payload = entry.kind === 'data' ? entry.payload.toString() : undefined
    this.#committed.set(entry.index, { term: entry.term, hash, payload })
    if (entry.index > this.#lastCommitted) this.#lastCommitted = entry.index
  }

  hashAt(index: bigint): number | undefined {
    return index === 0n ? 0 : this.#committed.get(index)?.hash
  }

  /** The payload committed at `index`, if that is a data entry. */
  payloadAt(index: bigint): string | undefined {
    return this.#committed.get(index)?.payload
  }

  payloads(): string[] {
    return [...this.#committed.values()].flatMap(({ payload }) => payload ?? [])
  }

  /** A committed entry must be durable on a majority of voters (R4, R5). */
  checkLeaderCommit(
    index: bigint,
    /** The voter set at the entry, and the current one. */
    voterSets: readonly (readonly ReplicaKey[])[],
    diskOf: (replica: ReplicaKey) => DurableState | undefined,
    term: bigint,
  ): void {
    const isOnMajority = (voters: readonly ReplicaKey[]) => {
      const votersWithEntry = voters.filter(
        (voter) => diskOf(voter)?.contains(index, term) === true,
      )
      return votersWithEntry.length >= majority(voters.length)
    }
    checkInvariant(
      voterSets.some(isOnMajority),
      'committed entries are durable on a majority',
      () => `entry ${index}/${term}, voters ${voterSets.join(' or ')}`,
    )
  }

  /** Votes and acknowledgements may be sent only after the state they report is durable. */
  checkSent(message: Message, disk: DurableState): void {
    const { term, vote } = disk.hardState
    const isDurable = (expectedVote: ReplicaKey | undefined) =>
      term > message.term ||
      (term === message.term && (expectedVote === undefined || vote === expectedVote))
    if (message.type === 'voteReply' && message.granted) {
      checkInvariant(
        isDurable(message.to),
        'vote is durable before it is granted',
        () => `${message.from} to ${message.to}`,
      )
    } else if (message.type === 'vote') {
      checkInvariant(
        isDurable(message.from),
        'self-vote is durable before campaigning',
        () => message.from,
      )
    } else if (message.type === 'appendReply' || message.type === 'heartbeatReply') {
      checkInvariant(isDurable(undefined), 'term is durable before responding', () => message.from)
    }
    if (message.type !== 'appendReply' || message.rejected !== undefined) return
    checkInvariant(
      disk.lastIndex >= message.matchIndex,
      'entries are durable before they are acknowledged',
      () =>
        `${message.from} acknowledged ${message.matchIndex}, but its durable index is ${disk.lastIndex}`,
    )
  }
}
