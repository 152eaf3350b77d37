/**
 * A client that sends a request or reads a response slowly ties up memory of the `MemoryPool`, for
 * which other clients then wait. While memory is scarce, this monitor samples the progress of each
 * client, and *evicts* (disconnects) those that are too slow for the amount that they hold.
 */
import type { Clock } from './clock.ts'

export type EvictionCause = 'slow' | 'shed'

/** A connection or call that holds memory for as long as its client chooses. */
export interface MemoryHolder<Kind> {
  /** Bytes that wait for the client. Excludes those that wait for the broker, such as its disk. */
  heldBytes(kind: Kind): number
  /** Total bytes that the client has sent or read. */
  readonly transferredBytes: number
  /** Whether the broker is what holds the client up. Such time does not count against it. */
  readonly isWaitingForBroker?: boolean
  /** Whether its socket is not being read or cannot be written, so that the kernel buffers fill. */
  readonly hasBacklog?: boolean
  /** Disconnects the client, which releases its memory. */
  evict(cause: EvictionCause): void
}

/**
 * Time is counted in short timers, of which at most one fires in each tick. A client can advance
 * only once per tick too, so a busy or stalled event loop is not blamed on it.
 */
const timerMs = 10
const timersPerSample = 25
const graceSamples = 6
/** The share of its memory that a client must transfer within the grace period. */
const minProgress = 1 / 8
interface Progress {
  transferredBytes: number
  samples: number
}

/** Evicts clients that hold scarce memory and make too little progress. Idle without pressure. */
export class SlowClientMonitor<Kind> {
  readonly #clock: Pick<Clock, 'setTimer'>
  readonly #kindsUnderPressure: () => readonly Kind[]
  readonly #clients = new Map<MemoryHolder<Kind>, Progress>()
  #isRunning = false

  constructor(clock: Pick<Clock, 'setTimer'>, kindsUnderPressure: () => readonly Kind[]) {
    this.#clock = clock
    this.#kindsUnderPressure = kindsUnderPressure
  }

  watch(client: MemoryHolder<Kind>): () => void {
    this.#clients.set(client, { transferredBytes: client.transferredBytes, samples: 0 })
    return () => this.#clients.delete(client)
  }

  /** Samples until no memory is scarce. */
  start(): void {
    if (this.#isRunning) return
    this.#isRunning = true
    this.#sampleAfter(timersPerSample)
  }

  /**
   * Evicts the fraction `share` of the clients whose socket buffers are filling, whatever their
   * progress. The kernel grows those buffers with the traffic, so the busiest clients go first.
   */
  shed(share: number): void {
    const clients = [...this.#clients.keys()].filter(({ hasBacklog }) => hasBacklog)
    clients.sort((a, b) => b.transferredBytes - a.transferredBytes)
    for (const client of clients.slice(0, Math.ceil(clients.length * share))) {
      this.#clients.delete(client)
      client.evict('shed')
    }
  }

  #sampleAfter(timers: number): void {
    if (timers === 0) this.#sample()
    else this.#clock.setTimer(timerMs, () => this.#sampleAfter(timers - 1))
  }

  #sample(): void {
    this.#isRunning = false
    const underPressure = this.#kindsUnderPressure()
    if (underPressure.length > 0) this.start()
    for (const [client, progress] of this.#clients) {
      const heldBytes = underPressure.reduce((sum, kind) => sum + client.heldBytes(kind), 0)
      if (client.transferredBytes - progress.transferredBytes >= heldBytes * minProgress) {
        progress.transferredBytes = client.transferredBytes
        progress.samples = 0
      } else if (!client.isWaitingForBroker && ++progress.samples >= graceSamples) {
        this.#clients.delete(client)
        client.evict('slow')
      }
    }
  }
}
