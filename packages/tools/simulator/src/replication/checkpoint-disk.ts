/**
 * The store of a machine's coordinator checkpoints, in place of LevelDB. It outlives processes.
 * Rule K4 is in docs/internals/decisions/0014-checkpoint-coordinator-state.md.
 */
import { ChecksumError, type StateStore } from '@naru/coordinators'
import { MemoryStateStore } from '@naru/coordinators/testing'
import type { SeededRandom, SimulatedProcess } from '@naru/fakes'

class StoreFailure extends Error {}

/** How rule K4 reports a store that has lost its content. */
const lossMessage = /^Checkpoint of \S+ must be at offset|in the coordinator store has changed$/

export class CheckpointDisk {
  /** Probability that an operation fails. A failed write may have been applied. */
  failChance = 0
  readonly #random: SeededRandom
  readonly #delayMs: (isDurable: boolean) => number
  #entries = new Map<string, Buffer>()
  /** Whether content has vanished while the current process ran. */
  #hasLostContent = false
  #hasBeenCorrupted = false

  constructor(random: SeededRandom, delayMs: (isDurable: boolean) => number) {
    this.#random = random
    this.#delayMs = delayMs
  }

  /** A write that is in flight when `process` dies is applied entirely or not at all. */
  open(process: SimulatedProcess): StateStore {
    this.#hasLostContent = false
    return new MemoryStateStore(this.#entries, async (operation) => {
      const delayMs = this.#delayMs(operation === 'write')
      if (delayMs > 0 || process.state !== 'running') await process.sleep(delayMs)
      if (this.#random.chance(this.failChance)) throw new StoreFailure(`The ${operation} failed`)
    })
  }

  /** Deletes everything, as a broker does with a corrupt database. */
  clear(): void {
    this.#entries.clear()
    this.#hasLostContent = true
  }

  /** Flips a bit of one value. */
  corrupt(): void {
    if (this.#entries.size === 0) return
    const [key, value] = this.#random.pick([...this.#entries])
    const damaged = Buffer.from(value)
    const position = this.#random.below(damaged.length)
    damaged.writeUInt8(damaged.readUInt8(position) ^ 1, position)
    this.#entries.set(key, damaged)
    this.#hasBeenCorrupted = true
  }

  /** Copies the content. The returned function restores it to a disk that is not in use. */
  backUp(): (target?: CheckpointDisk) => void {
    const entries = new Map(this.#entries)
    return (target = this) => {
      target.#entries = new Map(entries)
    }
  }

  /** Whether a fault of this store accounts for an error of a coordinator or a checkpoint. */
  explains(error: unknown): boolean {
    if (error instanceof StoreFailure) return true
    if (error instanceof ChecksumError) return this.#hasBeenCorrupted
    const isLoss = error instanceof Error && lossMessage.test(error.message)
    // A corrupt checkpoint is deleted while its coordinator may still read it.
    return isLoss && (this.#hasLostContent || this.#hasBeenCorrupted)
  }
}
