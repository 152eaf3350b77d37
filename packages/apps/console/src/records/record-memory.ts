import { type Clock, SharedLimit } from '@naru/base'
import { type ReadBudget, unlimitedBudget } from '@naru/client/internal'
import { HttpError } from '@naru/service-kit'

const maxBatchBytes = 32 << 20
/** When memory runs out, a reader that has held some for this long can be evicted. */
const maxReservationMs = 5000

interface Reader {
  readonly principal: string
  heldBytes: number
  /** Not reset by each batch, or a slow client could keep its memory by advancing a little. */
  heldSinceMs: number
  readonly onEvicted: () => void
}

/** Bounds the decoded records of all readers: a batch of a few KB can expand to hundreds of MB. */
export class RecordMemory {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #readers = new Set<Reader>()
  readonly #bytes: SharedLimit

  constructor(clock: Pick<Clock, 'monotonic'>, { capacity = 128 << 20, sharePercent = 50 }) {
    this.#clock = clock
    this.#bytes = new SharedLimit({ subject: 'bytes of records', capacity, sharePercent })
  }

  /**
   * The budget of one reader. `onEvicted` must stop that reader. Without free memory, a read fails
   * instead of waiting, because the page can repeat it from its position.
   */
  budget(principal: string, onEvicted: () => void): ReadBudget & Disposable {
    const reader = { principal, heldBytes: 0, heldSinceMs: 0, onEvicted }
    this.#readers.add(reader)
    return {
      ...unlimitedBudget,
      allowsPrefetch: false,
      maxBatchBytes,
      decode: async (run, sizeOf) => {
        if (reader.heldBytes === 0) reader.heldSinceMs = this.#clock.monotonic()
        this.#hold(reader, 0)
        if (!this.#readers.has(reader) || !this.#reclaim(principal))
          throw new HttpError(429, 'Too many large records are being read')
        const value = run()
        this.#hold(reader, sizeOf(value))
        return value
      },
      [Symbol.dispose]: () => this.#remove(reader),
    }
  }

  /** Evicts overdue readers, the largest first, and returns whether the principal has room. */
  #reclaim(principal: string): boolean {
    if (this.#bytes.allows(principal)) return true
    const isFull = this.#bytes.used >= this.#bytes.capacity
    const cutoffMs = this.#clock.monotonic() - maxReservationMs
    const overdue = [...this.#readers]
      .filter(({ heldBytes, heldSinceMs }) => heldBytes > 0 && heldSinceMs <= cutoffMs)
      .filter((reader) => isFull || reader.principal === principal)
      .sort((a, b) => b.heldBytes - a.heldBytes)
    for (const reader of overdue) {
      this.#remove(reader)
      reader.onEvicted()
      if (this.#bytes.allows(principal)) return true
    }
    return false
  }

  #hold(reader: Reader, bytes: number): void {
    this.#bytes.charge(reader.principal, bytes - reader.heldBytes)
    reader.heldBytes = bytes
  }

  #remove(reader: Reader): void {
    this.#hold(reader, 0)
    this.#readers.delete(reader)
  }
}
