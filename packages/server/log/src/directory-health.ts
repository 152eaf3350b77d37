import { crashOnAssertion, FileSystemError } from '@naru/base'
import { directoryOffline, type LogDirectoryError } from './errors.ts'

/** Tracks whether a log directory is online. Once offline, it stays offline until a restart. */
export class DirectoryHealth {
  readonly #path: string
  readonly #onOffline: (error: LogDirectoryError) => void
  #offline: LogDirectoryError | undefined

  constructor(path: string, onOffline: (error: LogDirectoryError) => void) {
    this.#path = path
    this.#onOffline = onOffline
  }

  get offline(): LogDirectoryError | undefined {
    return this.#offline
  }

  /** Takes the directory offline if `operation` fails. */
  async guard<T>(operation: Promise<T>): Promise<T> {
    try {
      return await operation
    } catch (error) {
      this.markOffline(error)
      throw this.#offline ?? error
    }
  }

  /** File system errors take the directory offline. Corruption affects only one log. */
  handleFailure(error: unknown): unknown {
    crashOnAssertion(error)
    if (error instanceof FileSystemError) this.markOffline(error)
    return this.#offline ?? error
  }

  assertOnline(): void {
    if (this.#offline !== undefined) throw this.#offline
  }

  markOffline(cause: unknown): void {
    crashOnAssertion(cause)
    if (this.#offline !== undefined) return
    this.#offline = directoryOffline(this.#path, cause)
    this.#onOffline(this.#offline)
  }
}
