/** A file system of some megabytes in memory that can be filled up; only where this process may mount one. */
import { execFileSync } from 'node:child_process'
import { closeSync, mkdtempSync, openSync, rmdirSync, rmSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

export class SmallDisk implements Disposable {
  readonly path: string
  #isFailed = false
  /** Also at the exit of a process that was interrupted. */
  readonly #unmount = () => {
    if (this.#isFailed) execFileSync('umount', ['-l', this.path])
    execFileSync('umount', ['-l', this.path])
    rmdirSync(this.path)
  }

  private constructor(path: string) {
    this.path = path
    process.once('exit', this.#unmount)
  }

  /** Undefined where nothing may be mounted. */
  static mount(megabytes: number): SmallDisk | undefined {
    const path = mkdtempSync(join(tmpdir(), 'naru-disk-'))
    try {
      execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${megabytes}m`, 'tmpfs', path], {
        stdio: 'ignore',
      })
      return new SmallDisk(path)
    } catch {
      rmdirSync(path)
      return undefined
    }
  }

  /** Leaves no byte for anybody else. */
  fill(): void {
    const file = openSync(this.#ballast, 'w')
    const piece = Buffer.alloc(64 << 10)
    try {
      for (;;) writeSync(file, piece)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error
    } finally {
      closeSync(file)
    }
  }

  /** Hides the disk behind a read-only one, so that opening or creating a file fails. */
  fail(): void {
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'ro', 'tmpfs', this.path])
    this.#isFailed = true
  }

  /** Takes back what `fill` took. */
  free(): void {
    rmSync(this.#ballast, { force: true })
  }

  get #ballast(): string {
    return join(this.path, 'ballast')
  }

  [Symbol.dispose](): void {
    process.off('exit', this.#unmount)
    this.#unmount()
  }
}
