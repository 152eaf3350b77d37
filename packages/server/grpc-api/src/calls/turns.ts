/**
 * Shares the event loop between gRPC calls and the broker's other work. A call advances in *steps*:
 * it is opened, receives or sends a message, decodes a batch, or ends. A step runs at once while
 * the slice has time left, and otherwise waits for a turn of the `TimeSlicer`.
 */
import { type Clock, TimeSlicer } from '@naru/base'
import type { InFlightCalls } from './in-flight-calls.ts'

type TurnClock = Pick<Clock, 'monotonic' | 'setImmediate'>
type Step = () => void

/** New requests have queues of their own, so that a backlog of them delays no response. */
export type StepKind = 'request' | 'progress'

/**
 * How many calls that wake together may run without a turn. Most of a step's work is in its promise
 * continuations, so all of them would find time left before any had used it.
 */
const maxDirectCalls = 64

/** One share of the event loop, in which connections take turns, however many steps each has. */
class StepQueue {
  readonly #slicer: TimeSlicer
  /** The connection that is next comes first. */
  readonly #steps = new Map<object, Step[]>()

  constructor(clock: TurnClock) {
    this.#slicer = new TimeSlicer(clock)
  }

  add(connection: object, step: Step): void {
    this.#steps.getOrInsertComputed(connection, () => []).push(step)
    this.#slicer.defer(this.#runNext)
  }

  readonly #runNext = (): void => {
    const [connection, steps] = this.#steps.entries().next().value as [object, Step[]]
    const step = steps.shift() as Step
    this.#steps.delete(connection)
    if (steps.length > 0) this.#steps.set(connection, steps)
    step()
  }
}

/** Decides when the calls of one server run. Each method has its own queues. */
export class Turns {
  readonly #clock: TurnClock
  readonly #inFlight: InFlightCalls
  readonly #slicer: TimeSlicer
  readonly #queues = new Map<string, StepQueue>()
  #waitingCount = 0
  #directCalls = 0
  /** The call that last got a turn, or ran without one. */
  #running: CallTurns | undefined

  /** A waiting step counts as in flight, so that a shutdown does not drop it. */
  constructor(clock: TurnClock, inFlight: InFlightCalls) {
    this.#clock = clock
    this.#inFlight = inFlight
    this.#slicer = new TimeSlicer(clock)
  }

  isRunning(call: CallTurns): boolean {
    return call === this.#running
  }

  /** Whether `call` may take a step now. If so, it is the running call from here on. */
  tryRun(call: CallTurns): boolean {
    if (this.#slicer.shouldYield()) return false
    if (call === this.#running) return true
    if (this.#waitingCount > 0 || this.#directCalls === maxDirectCalls) return false
    if (this.#directCalls++ === 0) void Promise.resolve().then(this.#endWakeUp)
    this.#running = call
    return true
  }

  /** Runs `step` in a turn of the queue `name`. The turn also covers the next steps of `call`. */
  defer(name: string, connection: object, call: CallTurns | undefined, step: Step): void {
    this.#waitingCount++
    this.#inFlight.start()
    const queue = this.#queues.getOrInsertComputed(name, () => new StepQueue(this.#clock))
    queue.add(connection, () => {
      this.#waitingCount--
      this.#running = call
      step()
      this.#inFlight.end()
    })
  }

  readonly #endWakeUp = (): void => {
    this.#directCalls = 0
  }
}

/** The steps of one call, which run in order. */
export class CallTurns {
  readonly #turns: Turns
  readonly #connection: { readonly isPaused: boolean }
  readonly #path: string
  readonly #steps: Step[] = []
  #isDeferred = false

  constructor(turns: Turns, connection: { readonly isPaused: boolean }, path: string) {
    this.#turns = turns
    this.#connection = connection
    this.#path = path
  }

  get isWaiting(): boolean {
    return this.#steps.length > 0
  }

  /** Whether the broker is not reading the call's connection, and so cannot see its progress. */
  get isConnectionPaused(): boolean {
    return this.#connection.isPaused
  }

  /** Whether the call may take a step now. */
  tryRun(): boolean {
    return !this.isWaiting && this.#turns.tryRun(this)
  }

  /**
   * Waits for the turn in which a new call is opened. While other calls wait, its request then
   * needs another: an opening must stay cheap, because its connection may be paused until then.
   */
  deferOpening(open: Step): void {
    this.#turns.defer('open', this.#connection, undefined, open)
  }

  run(kind: StepKind, step: Step): void {
    if (this.tryRun()) step()
    else this.#defer(kind, step)
  }

  /**
   * Like `run`, but the running call may exceed its turn. Otherwise responses, which are charged to
   * the memory pool only when they are sent, could be built faster than they are sent.
   */
  send(step: Step): void {
    if (!this.isWaiting && this.#turns.isRunning(this)) step()
    else this.run('progress', step)
  }

  /** Resolves in the call's next turn, after the steps that are waiting. */
  yield(): Promise<void> {
    return new Promise((resolve) => this.#defer('progress', resolve))
  }

  #defer(kind: StepKind, step: Step): void {
    this.#steps.push(step)
    if (this.#isDeferred) return
    this.#isDeferred = true
    this.#turns.defer(`${kind} ${this.#path}`, this.#connection, this, () => {
      // Steps that are added meanwhile can renew themselves, so they need another turn.
      for (let count = this.#steps.length; count > 0; count--) this.#steps.shift()?.()
      this.#isDeferred = false
      const next = this.#steps.pop()
      if (next !== undefined) this.#defer('progress', next)
    })
  }
}
