import { type Clock, type FileSystem, pause, type Timer } from '@naru/base'
import { listLogFiles } from './directories/log-files.ts'
import { deletedSuffix, identityName } from './file-names.ts'
import { forEachParallel } from './parallel.ts'
import { join } from './paths.ts'

/** Large files are shortened step by step: removing a gigabyte at once would delay the journal by hundreds of milliseconds. */
const stepBytes = 2 << 20
const pauseMs = 4
/** A topic may have thousands of partitions, and others write meanwhile. */
const parallelRemovals = 2

export interface DelayedRemovalsOptions {
  readonly fileSystem: FileSystem
  readonly clock: Clock
  /** Writes a checkpoint without the removed logs, or a start would miss them. */
  readonly forget: () => Promise<void>
  readonly onError: (error: unknown) => void
}

/** Removes renamed files and directories after a delay, since readers may still use them. */
export class DelayedRemovals {
  readonly #options: DelayedRemovalsOptions
  readonly #timers = new Map<Timer, string>()
  #due: string[] = []
  #isRemoving = false
  #isCancelled = false

  constructor(options: DelayedRemovalsOptions) {
    this.#options = options
  }

  add(delayMs: number, path: string): void {
    const timer = this.#options.clock.setTimer(delayMs, () => this.#makeDue(timer, path))
    this.#timers.set(timer, path)
  }

  /** Ends all delays, because the space is needed. Readers tolerate that, as with a delay of 0. */
  expedite(): void {
    for (const [timer, path] of this.#timers) {
      timer.cancel()
      this.#makeDue(timer, path)
    }
  }

  /** The next start removes what is left. */
  cancel(): void {
    this.#isCancelled = true
    for (const timer of this.#timers.keys()) timer.cancel()
  }

  #makeDue(timer: Timer, path: string): void {
    this.#timers.delete(timer)
    this.#due.push(path)
    if (!this.#isRemoving) this.#removeDue().catch(this.#options.onError)
  }

  async #removeDue(): Promise<void> {
    const { forget, onError } = this.#options
    const isFile = (path: string) => path.endsWith(deletedSuffix)
    this.#isRemoving = true
    while (this.#due.length > 0 && !this.#isCancelled) {
      const due = [...new Set(this.#due)]
      this.#due = []
      if (!due.every(isFile)) await forget()
      await forEachParallel(due, parallelRemovals, (path) =>
        (isFile(path) ? this.#removeFile(path) : this.#removeLog(path)).catch(onError),
      )
    }
    this.#isRemoving = false
  }

  async #removeLog(path: string): Promise<void> {
    if (this.#isCancelled) return
    const { fileSystem } = this.#options
    const entry = await fileSystem.lstat(path)
    if (entry?.kind === 'symlink') await fileSystem.remove(path)
    if (entry?.kind !== 'directory') return
    for (const name of await listLogFiles(fileSystem, path)) {
      if (name !== identityName) await this.#removeFile(join(path, name))
    }
    // Last, because it proves to the next startup that an interrupted removal may be resumed.
    await this.#removeFile(join(path, identityName))
    if (!this.#isCancelled) await fileSystem.removeDirectoryIfEmpty(path)
  }

  async #removeFile(path: string): Promise<void> {
    if (this.#isCancelled) return
    const { fileSystem } = this.#options
    const entry = await fileSystem.lstat(path)
    if (entry === undefined || entry.kind === 'directory') return
    // Truncation would also empty the other names of the file, such as a backup made by `cp -l`.
    const isExclusive = entry.kind === 'file' && entry.linkCount === 1
    if (isExclusive && entry.sizeBytes > stepBytes) await this.#shrink(path, entry.sizeBytes)
    if (!this.#isCancelled) await fileSystem.remove(path)
  }

  async #shrink(path: string, sizeBytes: number): Promise<void> {
    const { fileSystem, clock } = this.#options
    const file = await fileSystem.open(path, 'update')
    try {
      for (let left = sizeBytes - stepBytes; left > 0 && !this.#isCancelled; left -= stepBytes) {
        await file.truncate(left)
        await pause(clock, pauseMs)
      }
    } finally {
      await file.close()
    }
  }
}
