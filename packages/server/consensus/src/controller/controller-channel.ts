/**
 * Routes requests to the active controller, local or remote. If there is no leader, or the target
 * responds NOT_LEADER, the request is retried until its deadline.
 */
import type { Clock, Timer } from '@naru/base'
import { ConsensusError } from '../errors.ts'
import type { CallOutcome } from '../peers/frame.ts'

export interface ControllerRequest {
  readonly operation: string
  /** The encoded request, or an encoder for requests that carry their remaining timeout. */
  readonly payload: Buffer | ((remainingMs: number) => Buffer)
  readonly timeoutMs: number
  /** When the timeout expires, if it started before the call. */
  readonly deadlineMs?: number
  /** Whether the request is safe to retry after an unknown outcome. */
  readonly isIdempotent: boolean
}

export interface ControllerChannelOptions {
  readonly clock: Clock
  readonly nodeId: number
  /** Node ID of the last known leader. */
  readonly leader: () => number | undefined
  readonly callLocal: (operation: string, payload: Buffer) => Promise<CallOutcome>
  readonly callRemote: (
    nodeId: number,
    request: { operation: string; payload: Buffer; timeoutMs: number },
  ) => Promise<CallOutcome>
}

/** Backoff before retrying on the same node. */
const retryBackoffMs = 50
/** How long to wait for the old leader's response after a leader change. */
const responseGraceMs = 300

export class ControllerChannel {
  readonly #options: ControllerChannelOptions
  readonly #leaderWaiters = new Set<() => void>()
  readonly #inFlightChecks = new Set<() => void>()
  #isStopped = false

  constructor(options: ControllerChannelOptions) {
    this.#options = options
  }

  /**
   * Rejects with NOT_LEADER on timeout, REFUSED if the controller's version does not support the
   * request, and LEADERSHIP_LOST if the outcome is unknown.
   */
  async send(request: ControllerRequest): Promise<{ index: bigint; payload: Buffer }> {
    const { clock } = this.#options
    const { deadlineMs = clock.monotonic() + request.timeoutMs } = request
    for (;;) {
      const remainingMs = deadlineMs - clock.monotonic()
      const outcome = await this.#attempt(request, remainingMs)
      if ('payload' in outcome) return outcome
      if (outcome.failure === 'REFUSED') throw unsupportedError(request)
      const isUnknown = outcome.failure === 'LEADERSHIP_LOST'
      if (isUnknown && !request.isIdempotent) throw unknownOutcomeError()
      if (this.#isStopped || clock.monotonic() + retryBackoffMs >= deadlineMs) {
        throw isUnknown ? unknownOutcomeError() : timeoutError(request)
      }
      await this.#awaitLeaderChange(retryBackoffMs)
    }
  }

  /** Signals that the leader may have changed. */
  leaderChanged(): void {
    for (const wake of [...this.#leaderWaiters]) wake()
    for (const checkLeader of this.#inFlightChecks) checkLeader()
  }

  stop(): void {
    this.#isStopped = true
    this.leaderChanged()
  }

  async #attempt(request: ControllerRequest, remainingMs: number): Promise<CallOutcome> {
    const { leader, nodeId, callLocal, callRemote } = this.#options
    const leaderId = leader()
    if (leaderId === undefined) return { index: 0n, failure: 'NOT_LEADER' }
    const { operation, payload: source } = request
    const payload = typeof source === 'function' ? source(remainingMs) : source
    if (leaderId === nodeId) return callLocal(operation, payload)
    return this.#untilReplaced(
      leaderId,
      callRemote(leaderId, { operation, payload, timeoutMs: remainingMs }),
    )
  }

  /** The result of `call`, or an unknown outcome shortly after `leaderId` is replaced as leader. */
  #untilReplaced(leaderId: number, call: Promise<CallOutcome>): Promise<CallOutcome> {
    return new Promise((resolve) => {
      let timer: Timer | undefined
      let isReplaced = false
      const settle = (outcome: CallOutcome) => {
        timer?.cancel()
        this.#inFlightChecks.delete(checkLeader)
        resolve(outcome)
      }
      const checkLeader = () => {
        const { clock, leader } = this.#options
        const currentLeader = leader()
        if (isReplaced || currentLeader === leaderId) return
        isReplaced = currentLeader !== undefined
        timer?.cancel()
        // Discovering a leader raises no event, so poll.
        if (!isReplaced) timer = clock.setTimer(retryBackoffMs, checkLeader)
        else timer = clock.setTimer(responseGraceMs, () => settle(leadershipLost))
      }
      this.#inFlightChecks.add(checkLeader)
      void call.then(settle)
    })
  }

  /** Resolves on a possible leader change, or after `delayMs`. */
  #awaitLeaderChange(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      const wake = () => {
        timer.cancel()
        this.#leaderWaiters.delete(wake)
        resolve()
      }
      const timer = this.#options.clock.setTimer(delayMs, wake)
      this.#leaderWaiters.add(wake)
    })
  }
}

const leadershipLost = { index: 0n, failure: 'LEADERSHIP_LOST' } as const

function unknownOutcomeError(): ConsensusError {
  const message =
    'The outcome of the request is unknown: the controller became unavailable before responding'
  return new ConsensusError('LEADERSHIP_LOST', message)
}

function unsupportedError({ operation }: ControllerRequest): ConsensusError {
  const message = `The controller does not support this ${operation} request: it runs a different version`
  return new ConsensusError('REFUSED', message)
}

/** The usual cause is that a majority of the voters is down. */
function timeoutError({ timeoutMs }: ControllerRequest): ConsensusError {
  const message = `No controller responded within ${Math.round(timeoutMs)} ms; check that a majority of the voters is running, not counting restored ones; see docs/guides/RECOVERY.md`
  return new ConsensusError('NOT_LEADER', message)
}
