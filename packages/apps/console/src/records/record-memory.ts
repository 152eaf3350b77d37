import { type ReadBudget, unlimitedBudget } from '@naru/client'
import { HttpError } from '@naru/service-kit'

const maxBatchBytes = 32 << 20

/** Bounds the decoded records of all readers: a batch of a few KB can expand to hundreds of MB. */
export class RecordMemory {
  #freeBytes: number

  constructor(capacityBytes = 128 << 20) {
    this.#freeBytes = capacityBytes
  }

  /** The budget of one reader. It rejects instead of waiting, because a page reads again. */
  budget(): ReadBudget & Disposable {
    let heldBytes = 0
    const hold = (bytes: number) => {
      this.#freeBytes += heldBytes - bytes
      heldBytes = bytes
    }
    return {
      ...unlimitedBudget,
      allowsPrefetch: false,
      maxBatchBytes,
      decode: async (run, sizeOf) => {
        hold(0)
        if (this.#freeBytes <= 0) throw new HttpError(429, 'Too many large records are being read')
        const value = run()
        hold(sizeOf(value))
        return value
      },
      [Symbol.dispose]: () => hold(0),
    }
  }
}
