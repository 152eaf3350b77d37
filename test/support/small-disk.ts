/** A small tmpfs for disk-full and disk-failure tests. Requires permission to mount. */
import { execFileSync } from 'node:child_process'
import { closeSync, mkdtempSync, openSync, rmdirSync, rmSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

export class SmallDisk implements Disposable {
  readonly path: string
  #isFailed = false
  /** Also runs on process exit, in case the test is interrupted. */
  readonly #unmount = () => {
    if (this.#isFailed) execFileSync('umount', ['-l', this.path])
    execFileSync('umount', ['-l', this.path])
    rmdirSync(this.path)
  }

  private constructor(path: string) {
    this.path = path
    process.once('exit', this.#unmount)
  }

  /** Returns undefined if mounting is not permitted. */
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

  /** Uses up all free space. */
  fill(): void {
    const file = openSync(this.#ballast, 'w')
    const chunk = Buffer.alloc(64 << 10)
    try {
      for (;;) writeSync(file, chunk)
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

  /** Releases the space that `fill` used. */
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
