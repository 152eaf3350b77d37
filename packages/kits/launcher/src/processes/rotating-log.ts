import { appendFileSync, lstatSync, renameSync } from 'node:fs'
import { warn } from '@naru/cli-kit'

/**
 * A log file that is renamed to `PATH.1` when full, replacing the previous one. Writes are
 * synchronous, so the last lines survive an abrupt exit.
 */
export class RotatingLog {
  readonly path: string
  readonly #maxBytes: number
  #hasWarned = false

  constructor(path: string, maxBytes = 16 << 20) {
    this.path = path
    this.#maxBytes = maxBytes
  }

  /** Never throws: a full disk must not stop the launcher and with it the cluster. */
  write(text: string): void {
    const { path } = this
    try {
      const entry = lstatSync(path, { throwIfNoEntry: false })
      // Writing through a link would modify another file, so a link is rotated away.
      const isLink = entry?.isSymbolicLink() || (entry?.isFile() && entry.nlink > 1)
      if (isLink || (entry?.size ?? 0) >= this.#maxBytes) renameSync(path, `${path}.1`)
      appendFileSync(path, text)
    } catch (error) {
      if (!this.#hasWarned) warn(`Cannot write ${path}: ${(error as NodeJS.ErrnoException).code}`)
      this.#hasWarned = true
    }
  }
}
