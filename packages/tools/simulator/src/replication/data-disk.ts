/** A log directory of a simulated machine, which outlives processes. */
import { randomId } from '@naru/base'
import { type DiskClock, type SeededRandom, SimulatedDisk } from '@naru/fakes'

export const dataPath = '/data'

export class DataDisk {
  readonly id: string
  disk: SimulatedDisk
  /** When set, writes, syncs and renames fail with EIO. */
  isFailing = false
  /** When set, writes fail with ENOSPC, except to preallocated files. */
  isFull = false
  readonly #clock: DiskClock
  readonly #random: SeededRandom
  readonly #delay: () => number

  constructor(clock: DiskClock, random: SeededRandom, delay: () => number) {
    this.id = randomId(random)
    this.#clock = clock
    this.#random = random
    this.#delay = delay
    this.disk = this.#newDisk()
  }

  /** Erases the disk. */
  wipe(): void {
    this.disk.crash()
    this.disk = this.#newDisk()
  }

  #newDisk(): SimulatedDisk {
    const disk = new SimulatedDisk(this.#clock, this.#random.split())
    disk.delay = () => this.#delay()
    disk.fault = (operation, path) => {
      // Journal files are preallocated.
      const isJournal = path.startsWith(`${dataPath}/.journal/`)
      const isPreallocated = isJournal && (disk.file(path)?.sizeBytes ?? 0) > 0
      if (this.isFull && operation === 'write' && !isPreallocated) return 'ENOSPC'
      const isWrite = operation === 'write' || operation === 'sync' || operation === 'rename'
      return this.isFailing && isWrite ? 'EIO' : undefined
    }
    return disk
  }
}
