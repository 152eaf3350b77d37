/** An object store in a directory, with one plain file per object. */
import { hash } from 'node:crypto'
import { dirname } from 'node:path/posix'
import { pLimit } from '@naru/async'
import {
  type ByteRange,
  FileSystemError,
  type ListedObject,
  maxKeysPerRequest,
  maxObjectBytes,
  type ObjectListing,
  type ObjectStore,
  ObjectStoreError,
  type StoredObject,
} from '@naru/base'
import { Staging, type StagingOptions, stagingName, unlessAbsent } from './staging.ts'

/** A stalled mount must leave a thread of libuv's pool to the logs. */
const maxConcurrentRequests = 3
const misconfiguredCodes = ['EACCES', 'EPERM', 'EROFS', 'EISDIR', 'ENOTDIR', 'EEXIST', 'EXDEV']

export interface DirectoryStoreOptions extends StagingOptions {
  readonly timeoutMs: number
}

/** Any number of processes may share the directory. No key may be a directory of another. */
export class DirectoryStore implements ObjectStore, AsyncDisposable {
  readonly location: string
  readonly #options: DirectoryStoreOptions
  readonly #staging: Staging
  readonly #limit = pLimit(maxConcurrentRequests)

  constructor(options: DirectoryStoreOptions) {
    this.location = `file://${options.root}`
    this.#options = options
    this.#staging = new Staging(options)
  }

  get(key: string): Promise<StoredObject | undefined> {
    return this.#request('read', key, () => this.#read(key))
  }

  getRange(key: string, { position, length }: ByteRange): Promise<Buffer | undefined> {
    return this.#request('read', key, async () => {
      const file = await unlessAbsent(this.#options.fileSystem.open(this.#pathOf(key), 'read'))
      if (file === undefined) return undefined
      try {
        const remaining = Math.max(0, (await file.sizeBytes()) - position)
        const bytes = Buffer.allocUnsafeSlow(Math.min(length, remaining))
        const readBytes = await unlessAbsent(file.read(bytes, position))
        return readBytes === undefined ? undefined : bytes.subarray(0, readBytes)
      } finally {
        await file.close()
      }
    })
  }

  put(key: string, parts: readonly Buffer[]): Promise<void> {
    return this.#request('write', key, (signal) =>
      this.#staging.write(this.#pathOf(key), parts, { signal }),
    )
  }

  replace(key: string, bytes: Buffer, version: string | undefined): Promise<string> {
    const check = async () => {
      if ((await this.#read(key))?.version !== version)
        throw new ObjectStoreError('CONFLICT', `Object ${this.location}/${key} has changed`)
    }
    return this.#request('write', key, async (signal) => {
      await this.#staging.write(this.#pathOf(key), [bytes], { signal, check })
      return versionOf(bytes)
    })
  }

  list(prefix: string, startAfter = ''): Promise<ObjectListing> {
    return this.#request('list', prefix, async () => {
      const objects: ListedObject[] = []
      for await (const object of this.#walk('', prefix, startAfter)) {
        if (objects.length === maxKeysPerRequest) return { objects, isTruncated: true }
        objects.push(object)
      }
      return { objects, isTruncated: false }
    })
  }

  delete(keys: readonly string[]): Promise<void> {
    return this.#request('delete', keys[0] ?? '', (signal) =>
      this.#staging.delete(
        keys.map((key) => this.#pathOf(key)),
        signal,
      ),
    )
  }

  async [Symbol.asyncDispose](): Promise<void> {}

  async #read(key: string): Promise<StoredObject | undefined> {
    const { fileSystem } = this.#options
    const path = this.#pathOf(key)
    const sizeBytes = (await unlessAbsent(fileSystem.stat(path)))?.sizeBytes ?? 0
    if (sizeBytes > maxObjectBytes) {
      const message = `Object ${this.location}/${key} must have at most ${maxObjectBytes} bytes, got ${sizeBytes}`
      throw new ObjectStoreError('UNAVAILABLE', message)
    }
    const bytes = await unlessAbsent(fileSystem.readFile(path))
    return bytes && { bytes, version: versionOf(bytes) }
  }

  /** Yields the objects below `directory`, which is empty or ends with a slash, in key order. */
  async *#walk(directory: string, prefix: string, after: string): AsyncGenerator<ListedObject> {
    const { fileSystem, root } = this.#options
    const path = directory === '' ? root : dirname(`${root}/${directory}.`)
    const names = (await unlessAbsent(fileSystem.list(path))) ?? []
    const keys = names.map((name) => directory + name).filter((key) => key !== stagingName)
    // The position of a name depends on whether it is a directory, which costs a call to learn.
    const files = keys.filter((key) => key.startsWith(prefix) && key > after)
    const directories = keys
      .map((key) => `${key}/`)
      .filter((key) => key.startsWith(prefix) || prefix.startsWith(key))
      .filter((key) => key > after || after.startsWith(key))
    let lastFile: string | undefined
    for (const key of [...files, ...directories].sort()) {
      if (key === `${lastFile}/`) continue
      if (key.endsWith('/')) {
        yield* this.#walk(key, prefix, after)
        continue
      }
      const status = await unlessAbsent(fileSystem.stat(`${root}/${key}`))
      if (status?.isDirectory !== false) continue
      lastFile = key
      yield { key, sizeBytes: status.sizeBytes }
    }
  }

  /** Keys come from manifests, so they are not trusted to stay within the directory. */
  #pathOf(key: string): string {
    const names = key.split('/')
    if (names[0] !== stagingName && !names.some((name) => /^\.{0,2}$|\0/.test(name)))
      return `${this.#options.root}/${key}`
    throw new ObjectStoreError('MISCONFIGURED', `Key must be a relative path, got '${key}'`)
  }

  #request<T>(verb: string, key: string, run: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const { clock, fileSystem, root, timeoutMs } = this.#options
    const subject = `Cannot ${verb} ${this.location}/${key}`
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    const deadline = new AbortController()
    const timer = clock.setTimer(timeoutMs, () => {
      deadline.abort(new ObjectStoreError('UNAVAILABLE', `${subject} within ${timeoutMs} ms`))
      reject(deadline.signal.reason)
    })
    const attempt = async () => {
      deadline.signal.throwIfAborted()
      // A missing directory must neither look empty nor be created.
      if ((await fileSystem.stat(root))?.isDirectory) return run(deadline.signal)
      const message = `${subject}: the directory does not exist. Create or mount it, or correct naru.remote.storage.url`
      throw new ObjectStoreError('MISCONFIGURED', message)
    }
    void this.#limit(attempt)
      .then(resolve, (error: unknown) => reject(toStoreError(subject, error)))
      .finally(() => timer.cancel())
    return promise
  }
}

function versionOf(bytes: Buffer): string {
  return hash('sha256', bytes)
}

function toStoreError(subject: string, error: unknown): unknown {
  if (!(error instanceof FileSystemError)) return error
  if (!misconfiguredCodes.includes(error.code))
    return new ObjectStoreError('UNAVAILABLE', `${subject}: ${error.code}`, error)
  const message = `${subject}: ${error.code}. The directory must be writable by the broker's user, and hold no other files`
  return new ObjectStoreError('MISCONFIGURED', message, error)
}
