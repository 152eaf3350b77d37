/**
 * Observes a replica's messages and roles, to adapt its election timeout and explain elections.
 * Rule R2 is in docs/internals/REPLICATION.md.
 */
import { AdaptiveTimeout, type Logger } from '@naru/base'
import type { Message, Raft, RaftEvent, ReplicaKey } from '@naru/raft'
import { nodeOf } from './replica-key.ts'

/** With the defaults, the longest election timeout stays below the broker session timeout. */
const maxTimeoutFactor = 3

type ElectionCause =
  | 'startup'
  | 'leader timeout'
  | 'leader exited'
  | 'leadership transfer'
  /** This replica was the leader, and stepped down because no majority responded. */
  | 'majority timeout'
  /** This replica was the leader, and another one started a later term. */
  | 'higher term'

/** A leader that was replaced because it stopped responding. Times are on the monotonic clock. */
export interface SilentLeader {
  readonly nodeId: number
  /** When this replica last received a message from the leader. */
  readonly contactMs: number
  /**
   * The latest time at which a majority may have had contact with the leader. Voters grant no
   * pre-vote within an election timeout of such a contact (rule R2).
   */
  readonly majorityContactMs: number
}

export interface ElectionMonitorOptions {
  readonly raft: Pick<Raft, 'leader' | 'voters'>
  readonly electionBaseMs: number
  readonly logger: Logger
}

export class ElectionMonitor {
  readonly #options: ElectionMonitorOptions
  readonly #timeout: AdaptiveTimeout
  /** When the last heartbeat or heartbeat response of each voter arrived. */
  readonly #heartbeats = new Map<ReplicaKey, { readonly term: bigint; readonly atMs: number }>()
  #lastLeader: { readonly key: ReplicaKey; readonly contactMs: number } | undefined
  /** The cause of the next election, should it start now. */
  #cause: ElectionCause = 'startup'
  #isCampaignLogged = false
  /** Defined while this replica leads. */
  #leaderTerm: bigint | undefined
  #isTransferring = false
  #silentLeader: SilentLeader | undefined

  constructor(options: ElectionMonitorOptions) {
    this.#options = options
    const minMs = options.electionBaseMs
    this.#timeout = new AdaptiveTimeout({ minMs, maxMs: maxTimeoutFactor * minMs })
  }

  /** How much longer than configured the election timeout should be. */
  get extensionMs(): number {
    return this.#timeout.timeoutMs - this.#options.electionBaseMs
  }

  /** The predecessor, if this replica won its latest election after a leader timeout. */
  get silentLeader(): SilentLeader | undefined {
    return this.#silentLeader
  }

  /** Called after the replica has processed a message. */
  onMessage({ type, from, term }: Message, nowMs: number): void {
    const { raft } = this.#options
    if (type === 'timeoutNow') this.#cause = 'leadership transfer'
    else if (from === raft.leader) {
      this.#lastLeader = { key: from, contactMs: nowMs }
      this.#cause = 'leader timeout'
      this.#isCampaignLogged = false
    }
    if ((type !== 'heartbeat' && type !== 'heartbeatReply') || !raft.voters.includes(from)) return
    const last = this.#heartbeats.get(from)
    // Across terms, the two replicas may both have been followers, which exchange no heartbeats.
    this.#timeout.recordHeartbeat(last?.term === term ? nowMs - last.atMs : 0, nowMs)
    this.#heartbeats.set(from, { term, atMs: nowMs })
  }

  /** Called for each message that the replica sends. */
  onSend({ type }: Message): void {
    if (type === 'timeoutNow') this.#isTransferring = true
  }

  onPeerExit(peer: ReplicaKey): void {
    this.#heartbeats.delete(peer)
    if (peer === this.#lastLeader?.key && this.#cause === 'leader timeout')
      this.#cause = 'leader exited'
  }

  /** Called for a pause of this process. */
  onPause(durationMs: number): void {
    const { logger, electionBaseMs } = this.#options
    if (durationMs >= electionBaseMs)
      logger.warn('process-paused', { durationMs: Math.round(durationMs) })
  }

  onRole({ role, term }: RaftEvent & { type: 'role' }, nowMs: number): void {
    const { logger } = this.#options
    if (this.#leaderTerm !== undefined && role !== 'leader') this.#onResigned(term)
    if (role === 'leader') this.#onElected(term, nowMs)
    else if (role === 'candidate' && !this.#isCampaignLogged) {
      // Pre-votes repeat several times per second for as long as there is no majority.
      this.#isCampaignLogged = true
      logger.info('controller-election-started', this.#describe(term, nowMs))
    }
  }

  #onElected(term: bigint, nowMs: number): void {
    this.#options.logger.info('controller-elected', this.#describe(term, nowMs))
    const last = this.#cause === 'leader timeout' ? this.#lastLeader : undefined
    this.#silentLeader = last && {
      nodeId: nodeOf(last.key),
      contactMs: last.contactMs,
      majorityContactMs: nowMs - this.#options.electionBaseMs,
    }
    this.#leaderTerm = term
    this.#lastLeader = undefined
    this.#isTransferring = false
    this.#isCampaignLogged = false
  }

  #onResigned(term: bigint): void {
    const unplanned = term === this.#leaderTerm ? 'majority timeout' : 'higher term'
    const cause = this.#isTransferring ? 'leadership transfer' : unplanned
    const level = this.#isTransferring ? 'info' : 'warn'
    this.#options.logger[level]('controller-resigned', { term: this.#leaderTerm, cause })
    // The message that deposed this replica may have come from its successor.
    if (this.#lastLeader === undefined) this.#cause = cause
    this.#leaderTerm = undefined
  }

  #describe(term: bigint, nowMs: number) {
    const last = this.#lastLeader
    return {
      term,
      cause: this.#cause,
      ...(last && { previous: nodeOf(last.key), silentMs: Math.round(nowMs - last.contactMs) }),
      electionTimeoutMs: this.#timeout.timeoutMs,
    }
  }
}
