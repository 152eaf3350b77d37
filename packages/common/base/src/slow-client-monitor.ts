import type { Clock } from './clock.ts'

/** A connection or call that holds memory for as long as its client chooses. */
export interface MemoryHolder<Kind> {
  /** Bytes that wait for the client. Excludes those that wait for the broker, such as its disk. */
  heldBytes(kind: Kind): number
  /** Total bytes that the client has sent or read. */
  readonly transferredBytes: number
  /** Disconnects the client, which releases its memory. */
  evict(): void
}

/** Samples are counted rather than timed, so that a stalled event loop is not blamed on clients. */
const sampleIntervalMs = 250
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
  readonly #scarceKinds: () => readonly Kind[]
  readonly #holders = new Map<MemoryHolder<Kind>, Progress>()
  #isRunning = false

  constructor(clock: Pick<Clock, 'setTimer'>, scarceKinds: () => readonly Kind[]) {
    this.#clock = clock
    this.#scarceKinds = scarceKinds
  }

  watch(holder: MemoryHolder<Kind>): () => void {
    this.#holders.set(holder, { transferredBytes: holder.transferredBytes, samples: 0 })
    return () => this.#holders.delete(holder)
  }

  /** Samples until no memory is scarce. */
  start(): void {
    if (this.#isRunning) return
    this.#isRunning = true
    this.#clock.setTimer(sampleIntervalMs, () => this.#sample())
  }

  #sample(): void {
    this.#isRunning = false
    const scarce = this.#scarceKinds()
    if (scarce.length > 0) this.start()
    for (const [holder, progress] of this.#holders) {
      const heldBytes = scarce.reduce((sum, kind) => sum + holder.heldBytes(kind), 0)
      if (holder.transferredBytes - progress.transferredBytes >= heldBytes * minProgress) {
        progress.transferredBytes = holder.transferredBytes
        progress.samples = 0
      } else if (++progress.samples >= graceSamples) {
        this.#holders.delete(holder)
        holder.evict()
      }
    }
  }
}
