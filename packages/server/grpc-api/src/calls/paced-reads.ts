/**
 * Bounds the work that Node does for HTTP/2 before any step of a call can be deferred. In one tick,
 * it would read up to 2 MiB from each connection, and create a stream for every 14 bytes of that.
 * A paused connection still parses the rest of its last read, of at most 64 KiB.
 */
import type { Clock } from '@naru/base'

/** How long the connections of a server are read in one tick. */
const maxReadMs = 20
/** The data of a call that is not open yet is not charged to the memory pool. */
const maxUnopenedCalls = 256

/** Until the tick ends, the other connections are read, its own calls are open, or it is closed. */
type PauseReason = 'tick' | 'round' | 'backlog' | 'close'

export class PacedConnection {
  readonly #setReading: (isReading: boolean) => void
  readonly #reasons = new Set<PauseReason>()
  unopenedCalls = 0

  constructor(setReading: (isReading: boolean) => void) {
    this.#setReading = setReading
  }

  get isPaused(): boolean {
    return this.#reasons.size > 0
  }

  pause(reason: PauseReason): void {
    if (!this.isPaused) this.#setReading(false)
    this.#reasons.add(reason)
  }

  resume(reason: PauseReason): void {
    if (this.#reasons.delete(reason) && !this.isPaused) this.#setReading(true)
  }
}

export class PacedReads {
  readonly connections = new Set<PacedConnection>()
  readonly #clock: Pick<Clock, 'monotonic' | 'setImmediate'>
  /** The connections that were read in the ticks that have run out of time in a row. */
  readonly #served = new Set<PacedConnection>()
  #tickStartMs: number | undefined
  #isOutOfTime = false
  #isScheduled = false
  #unopenedCalls = 0

  constructor(clock: Pick<Clock, 'monotonic' | 'setImmediate'>) {
    this.#clock = clock
  }

  /** Called for each frame that opens a call or carries its data. */
  onFrame(connection: PacedConnection): void {
    if (this.#isOutOfTime) return
    this.#served.add(connection)
    const nowMs = this.#clock.monotonic()
    this.#tickStartMs ??= nowMs
    this.#awaitTickEnd()
    if (nowMs - this.#tickStartMs < maxReadMs) return
    this.#isOutOfTime = true
    for (const each of this.connections) each.pause('tick')
  }

  /** Counts a call that waits to be opened, until the returned function is called. */
  addUnopened(connection: PacedConnection): () => void {
    connection.unopenedCalls++
    if (++this.#unopenedCalls > maxUnopenedCalls) connection.pause('backlog')
    return () => {
      this.#unopenedCalls--
      if (--connection.unopenedCalls === 0) connection.resume('backlog')
    }
  }

  #awaitTickEnd(): void {
    if (!this.#isScheduled) this.#clock.setImmediate(this.#endTick)
    this.#isScheduled = true
  }

  /** Sockets are polled in a stable order, so those that were read wait until all others are. */
  readonly #endTick = (): void => {
    this.#tickStartMs = undefined
    this.#isScheduled = false
    if (this.#isOutOfTime) {
      this.#isOutOfTime = false
      this.#awaitTickEnd()
      for (const connection of this.#served) connection.pause('round')
      for (const connection of this.connections) connection.resume('tick')
    } else {
      for (const connection of this.#served) connection.resume('round')
      this.#served.clear()
    }
  }
}
