/**
 * Test harness for a single replica. The test controls message delivery, time and write completion.
 */
import type { Random } from '@naru/base'
import type { Entry, ReplicaKey, Snapshot } from '../entry.ts'
import type { Message, MessageBody, MessageOf, MessageType } from '../messages.ts'
import { defaultLimits, type RaftLimits } from '../options.ts'
import { Raft } from '../raft.ts'
import type { Persist, RaftEvent, Ready } from '../ready.ts'
import type { StoredState } from '../replica.ts'
import type { Proposal } from '../roles/leader.ts'

export const electionBaseMs = 600
export const heartbeatMs = 150
const maxRounds = 1_000

export interface TestReplicaOptions {
  readonly self?: ReplicaKey
  readonly voters?: readonly ReplicaKey[]
  readonly term?: bigint
  readonly vote?: ReplicaKey
  /** Terms of the stored entries, in index order. */
  readonly log?: readonly bigint[]
  /** The snapshot preceding the log. Defaults to one at index 0 that holds `voters`. */
  readonly snapshot?: Snapshot
  readonly isRecovering?: boolean
  readonly recoveryEpoch?: number
  readonly seed?: number
  readonly limits?: Partial<RaftLimits>
  readonly trailingEntries?: number
  readonly contacts?: readonly ReplicaKey[]
}

/** The accumulated output of one or more `Ready`s. */
export interface Output {
  readonly messages: Message[]
  readonly committed: Entry[]
  readonly events: RaftEvent[]
  readonly reads: { readonly id: number; readonly index: bigint }[]
  readonly failedReads: number[]
  readonly chunks: Ready['chunks'][number][]
  readonly received: Ready['received'][number][]
}

export class TestReplica {
  readonly #options: TestReplicaOptions
  readonly self: ReplicaKey
  raft: Raft
  nowMs = 1_000
  /** The persisted state. */
  stored: StoredState
  #writing: Persist | undefined

  constructor(options: TestReplicaOptions = {}) {
    this.#options = options
    this.self = options.self ?? '1'
    this.stored = initialState(options)
    this.raft = this.#start()
  }

  /** Simulates a crash and a restart from the persisted state. */
  restart(change: Partial<StoredState> = {}): void {
    this.#writing = undefined
    this.stored = { ...this.stored, ...change }
    this.raft = this.#start()
  }

  /** Delivers a message, by default in the replica's current term. */
  receive(from: ReplicaKey, body: MessageBody, term = this.raft.term): void {
    this.raft.step({ ...body, from, to: this.self, term } as Message, this.nowMs)
  }

  /** Advances the clock to the next deadline. */
  timeOut(): void {
    this.advance(Math.max(0, this.raft.deadlineMs - this.nowMs))
  }

  advance(ms: number): void {
    this.nowMs += ms
    this.raft.tick(this.nowMs)
  }

  /** Takes one `Ready` without completing its write. */
  poll(): Output {
    return this.#collectReady(emptyOutput())
  }

  /** Completes the write started by `poll`. */
  completeWrite(): void {
    const writing = this.#writing
    if (writing === undefined) throw new Error('No write is in flight')
    this.#writing = undefined
    this.stored = applyWrite(this.stored, writing)
    this.raft.persisted(this.nowMs)
  }

  get isWriting(): boolean {
    return this.#writing !== undefined
  }

  /** Processes `Ready`s until idle. Snapshot chunks are left to the test. */
  run(): Output {
    const output = emptyOutput()
    for (let round = 0; round < maxRounds; round++) {
      const { length } = output.committed
      this.#collectReady(output)
      if (this.#writing !== undefined) this.completeWrite()
      else if (output.committed.length === length) return output
    }
    throw new Error(`Replica ${this.self} did not stabilize within ${maxRounds} rounds`)
  }

  /** Times out and wins the pre-vote, becoming a candidate in the next term. */
  campaign(): Output {
    this.timeOut()
    const term = this.raft.term + 1n
    for (const voter of this.others())
      this.receive(voter, { type: 'preVoteReply', granted: true }, term)
    return this.run()
  }

  /** Wins an election. The no-op is not replicated yet. */
  becomeLeader(): Output {
    this.campaign()
    for (const voter of this.others()) {
      if (this.raft.role === 'candidate') this.receive(voter, { type: 'voteReply', granted: true })
    }
    return this.run()
  }

  /** Wins an election and has all voters acknowledge the no-op. */
  becomeStableLeader(): Output {
    this.becomeLeader()
    this.acknowledge(...this.others())
    return this.run()
  }

  /** Delivers acknowledgements of the leader's entire log from `replicas`. */
  acknowledge(...replicas: ReplicaKey[]): void {
    const matchIndex = this.raft.log.lastIndex
    for (const replica of replicas) this.receive(replica, appendAccepted(matchIndex))
  }

  propose(...texts: string[]): ReturnType<Raft['propose']> {
    return this.raft.propose(texts.map(dataOf))
  }

  others(): ReplicaKey[] {
    return this.raft.voters.filter((voter) => voter !== this.self)
  }

  /** Terms of the in-memory log. */
  terms(): bigint[] {
    const { baseIndex, lastIndex } = this.raft.log
    const terms: bigint[] = []
    for (let index = baseIndex + 1n; index <= lastIndex; index++) {
      terms.push(this.raft.log.termAt(index) as bigint)
    }
    return terms
  }

  #collectReady(output: Output): Output {
    const ready = this.raft.takeReady()
    if (ready.persist !== undefined) this.#writing = ready.persist
    output.messages.push(...ready.messages)
    output.committed.push(...ready.committed)
    output.events.push(...ready.events)
    output.reads.push(...ready.reads)
    output.failedReads.push(...ready.failedReads)
    output.chunks.push(...ready.chunks)
    output.received.push(...ready.received)
    return output
  }

  #start(): Raft {
    const { seed = 1, limits = {}, trailingEntries = 0, contacts = [] } = this.#options
    return new Raft(
      {
        self: this.self,
        random: randomFrom(seed),
        electionBaseMs,
        heartbeatMs,
        contacts,
        trailingEntries,
        limits: { ...defaultLimits, ...limits },
      },
      this.stored,
      this.nowMs,
    )
  }
}

/**
 * Routes messages among `replicas` until idle. Drops messages to other replicas and those rejected
 * by `shouldDeliver`.
 */
export function exchange(
  replicas: readonly TestReplica[],
  shouldDeliver: (message: Message) => boolean = () => true,
): Message[] {
  const delivered: Message[] = []
  for (let round = 0; round < maxRounds; round++) {
    const sent = replicas.flatMap((replica) => replica.run().messages).filter(shouldDeliver)
    if (sent.length === 0) return delivered
    delivered.push(...sent)
    for (const message of sent) {
      const receiver = replicas.find(({ self }) => self === message.to)
      receiver?.raft.step(message, receiver.nowMs)
    }
  }
  throw new Error(`The cluster did not stabilize within ${maxRounds} rounds`)
}

export function ofType<T extends MessageType>(
  { messages }: Pick<Output, 'messages'>,
  type: T,
): MessageOf<T>[] {
  return messages.filter((message): message is MessageOf<T> => message.type === type)
}

export function appendAccepted(matchIndex: bigint, recoveryEpoch = 0): MessageBody {
  return { type: 'appendReply', matchIndex, isRecovering: false, recoveryEpoch }
}

export function appendRejected(
  prevIndex: bigint,
  hintIndex: bigint,
  hintTerm: bigint,
): MessageBody {
  const rejected = { prevIndex, hintIndex, hintTerm }
  return { type: 'appendReply', matchIndex: 0n, rejected, isRecovering: false, recoveryEpoch: 0 }
}

/** An append of entries with the given terms after (prevIndex, prevTerm). */
export function appendRequest(
  [prevIndex, prevTerm]: readonly [bigint, bigint],
  terms: readonly bigint[],
  commitIndex = 0n,
): MessageBody {
  return { type: 'append', prevIndex, prevTerm, entries: entriesOf(terms, prevIndex), commitIndex }
}

export function entriesOf(terms: readonly bigint[], after = 0n): Entry[] {
  return terms.map((term, position) => ({
    index: after + BigInt(position + 1),
    term,
    kind: 'noop',
  }))
}

export function dataOf(text: string): Proposal & { kind: 'data' } {
  return { kind: 'data', payload: Buffer.from(text) }
}

/** A seeded PRNG (mulberry32). */
function randomFrom(seed: number): Random {
  let state = seed | 0
  const uint32 = () => {
    state = (state + 0x6d2b79f5) | 0
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state)
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed
    return (mixed ^ (mixed >>> 14)) >>> 0
  }
  return { uint32, bytes: (length) => Buffer.from(Array.from({ length }, () => uint32() & 0xff)) }
}

function initialState(options: TestReplicaOptions): StoredState {
  const { voters = ['1', '2', '3'], term = 0n, vote, log = [] } = options
  const { isRecovering = false, recoveryEpoch = isRecovering ? 1 : 0 } = options
  const snapshot = options.snapshot ?? { index: 0n, term: 0n, voters }
  const entries = entriesOf(log, snapshot.index)
  return { hardState: { term, vote }, snapshot, entries, isRecovering, recoveryEpoch }
}

function applyWrite(stored: StoredState, { hardState, reset, entries }: Persist): StoredState {
  const first = entries[0]?.index
  const retained = stored.entries.filter(({ index }) => first === undefined || index < first)
  return {
    ...stored,
    hardState: hardState ?? stored.hardState,
    snapshot: reset ?? stored.snapshot,
    entries: [...(reset === undefined ? retained : []), ...entries],
  }
}

function emptyOutput(): Output {
  const output = { messages: [], committed: [], events: [], reads: [], failedReads: [] }
  return { ...output, chunks: [], received: [] }
}
