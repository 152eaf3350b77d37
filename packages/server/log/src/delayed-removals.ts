import { mapConcurrently } from '@naru/async'
import { type Clock, type FileSystem, sleep, type Timer } from '@naru/base'
import { listLogFiles } from './directories/log-files.ts'
import { deletedSuffix, identityName } from './file-names.ts'
import { join } from './paths.ts'

/**
 * Large files are truncated in steps: unlinking a gigabyte at once stalls the journal for hundreds
 * of milliseconds.
 */
const stepBytes = 2 << 20
const stepDelayMs = 4
/** Kept low so that deleting thousands of partitions does not starve concurrent appends. */
const parallelRemovals = 2

export interface DelayedRemovalsOptions {
  readonly fileSystem: FileSystem
  readonly clock: Clock
  /** Writes a checkpoint without the deleted logs; otherwise recovery would report them missing. */
  readonly checkpoint: () => Promise<void>
  readonly onError: (error: unknown) => void
}

/** Removes renamed files and directories after a delay, since readers may still use them. */
export class DelayedRemovals {
  readonly #options: DelayedRemovalsOptions
  readonly #timers = new Map<Timer, string>()
  #due: string[] = []
  #isRemoving = false
  #removal: Promise<void> = Promise.resolve()
  #isCancelled = false

  constructor(options: DelayedRemovalsOptions) {
    this.#options = options
  }

  add(delayMs: number, path: string): void {
    const timer = this.#options.clock.setTimer(delayMs, () => this.#enqueue(timer, path))
    this.#timers.set(timer, path)
  }

  /**
   * Ends all delays, because the space is needed. Readers tolerate that, as with a delay of 0.
   * Resolves when the files are gone.
   */
  expedite(): Promise<void> {
    for (const [timer, path] of this.#timers) {
      timer.cancel()
      this.#enqueue(timer, path)
    }
    return this.#removal
  }

  /** Stops deleting. The next startup removes the remaining files. */
  cancel(): void {
    this.#isCancelled = true
    for (const timer of this.#timers.keys()) timer.cancel()
  }

  #enqueue(timer: Timer, path: string): void {
    this.#timers.delete(timer)
    this.#due.push(path)
    if (!this.#isRemoving) this.#removal = this.#removeDue().catch(this.#options.onError)
  }

  async #removeDue(): Promise<void> {
    const { checkpoint, onError } = this.#options
    const isFile = (path: string) => path.endsWith(deletedSuffix)
    this.#isRemoving = true
    while (this.#due.length > 0 && !this.#isCancelled) {
      const due = [...new Set(this.#due)]
      this.#due = []
      if (!due.every(isFile)) await checkpoint()
      await mapConcurrently(due, parallelRemovals, (path) =>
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
    const names = (await listLogFiles(fileSystem, path)).filter((name) => name !== identityName)
    for (const name of names) await this.#removeFile(join(path, name))
    // The identity file goes last: it proves to the next startup that an interrupted removal may be
    // resumed. Without the fsync, a power loss could undo the earlier removals alone.
    if (names.length > 0 && !this.#isCancelled) await fileSystem.syncDirectory(path)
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
      for (
        let remaining = sizeBytes - stepBytes;
        remaining > 0 && !this.#isCancelled;
        remaining -= stepBytes
      ) {
        await file.truncate(remaining)
        await sleep(clock, stepDelayMs)
      }
    } finally {
      await file.close()
    }
  }
}
