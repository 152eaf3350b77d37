/** A log or metadata directory of a simulated machine, which outlives processes. */
import { type DiskClock, type SeededRandom, SimulatedDisk } from '@naru/fakes'
import type { CheckpointDisk } from './checkpoint-disk.ts'

export interface DirectoryIdentity {
  readonly path: string
  /** `directory.id` */
  readonly id: string
}

/** The parts of a broker's host that outlive its processes. */
export interface Machine {
  readonly metadataDisk: DataDisk
  /** On the metadata disk. */
  readonly checkpoints: CheckpointDisk
  readonly disks: readonly DataDisk[]
  bootId: string
}

export class DataDisk {
  readonly id: string
  readonly path: string
  disk: SimulatedDisk
  /** When set, writes, syncs and renames fail with EIO. */
  isFailing = false
  /** When set, writes fail with ENOSPC, except to preallocated files. */
  isFull = false
  /** The additional duration of an operation while the disk is hung or slow. */
  stallMs: (isDurable: boolean) => number = () => 0
  readonly #clock: DiskClock
  readonly #random: SeededRandom
  readonly #delay: () => number

  constructor(
    { path, id }: DirectoryIdentity,
    clock: DiskClock,
    random: SeededRandom,
    delay: () => number,
  ) {
    this.id = id
    this.path = path
    this.#clock = clock
    this.#random = random
    this.#delay = delay
    this.disk = this.#newDisk()
  }

  /** Ends all faults. */
  heal(): void {
    this.isFailing = false
    this.isFull = false
    this.stallMs = () => 0
    this.disk.usableBytes = undefined
  }

  /** Erases everything but the directory id. */
  wipe(): void {
    this.disk.crash()
    this.disk = this.#newDisk()
  }

  /** Takes a snapshot of the volume, which may be in use. */
  backUp(): SimulatedDisk {
    const backup = new SimulatedDisk(this.#clock, this.#random.split())
    this.disk.copyTo(backup, { isSnapshot: true })
    return backup
  }

  /** Replaces the content with a backup, either as a volume or file by file. */
  restore(backup: SimulatedDisk, options: { isSnapshot: boolean }): void {
    this.wipe()
    backup.copyTo(this.disk, options)
  }

  #newDisk(): SimulatedDisk {
    const disk = new SimulatedDisk(this.#clock, this.#random.split())
    disk.install(`${this.path}/meta.properties`, `version=1\ndirectory.id=${this.id}\n`)
    disk.delay = (_operation, _path, isDurable) => this.#delay() + this.stallMs(isDurable)
    disk.fault = (operation, path) => {
      // Journal files are preallocated.
      const isJournal = path.startsWith(`${this.path}/.journal/`)
      const isPreallocated = isJournal && (disk.file(path)?.sizeBytes ?? 0) > 0
      if (this.isFull && operation === 'write' && !isPreallocated) return 'ENOSPC'
      const isWrite = operation === 'write' || operation === 'sync' || operation === 'rename'
      return this.isFailing && isWrite ? 'EIO' : undefined
    }
    return disk
  }
}
