import { isDeepStrictEqual } from 'node:util'
import { isMarkedAsUntransferable, Worker } from 'node:worker_threads'
import {
  type ByteRange,
  type Clock,
  type ObjectListing,
  type ObjectStore,
  ObjectStoreError,
  type StoredObject,
} from '@naru/base'
import type { S3Options, S3Requests } from './s3-requests.ts'
import { type Method, type Reply, type WorkerMessage, workerUrl } from './s3-worker.ts'

/** After a thread has failed, calls fail for this long instead of starting another. */
const restartDelayMs = 1_000
const verbs: Readonly<Record<Method, string>> = {
  get: 'read',
  getRange: 'read',
  put: 'write',
  replace: 'write',
  list: 'list',
  delete: 'delete',
  keepsVersions: 'read the versioning of',
}

/** A prefix of an S3 bucket. The first call starts a worker thread, which loads the AWS SDK. */
export class S3Store implements ObjectStore, AsyncDisposable {
  readonly location: string
  #options: S3Options
  readonly #clock: Clock
  readonly #pending = new Map<number, (reply: Reply) => void>()
  #worker: Worker | undefined
  #outage: { readonly reason: string; readonly untilMs: number } | undefined
  #nextId = 0

  constructor(options: S3Options, clock: Clock) {
    this.location = `s3://${options.bucket}/${options.prefix}`.slice(0, -1)
    this.#options = options
    this.#clock = clock
  }

  /** Applies to later calls. */
  useCredentials(credentials: NonNullable<S3Options['credentials']>): void {
    if (isDeepStrictEqual(credentials, this.#options.credentials)) return
    const options = { ...this.#options, credentials }
    this.#options = options
    this.#worker?.postMessage({ method: 'configure', options } satisfies WorkerMessage)
  }

  async get(key: string): Promise<StoredObject | undefined> {
    const stored = await this.#call('get', [key])
    return stored && { bytes: asBuffer(stored.bytes), version: stored.version }
  }

  async getRange(key: string, { position, length }: ByteRange): Promise<Buffer | undefined> {
    const bytes = await this.#call('getRange', [key, { position, length }])
    return bytes && asBuffer(bytes)
  }

  put(key: string, parts: readonly Buffer[]): Promise<void> {
    const owned = parts.map((part, index) =>
      isTransferable(part) && parts.findIndex(({ buffer }) => buffer === part.buffer) === index
        ? part
        : new Uint8Array(part),
    )
    return this.#call('put', [key, owned], owned)
  }

  replace(key: string, bytes: Buffer, version: string | undefined): Promise<string> {
    const copy = new Uint8Array(bytes)
    return this.#call('replace', [key, copy, version], [copy])
  }

  list(prefix: string, startAfter?: string): Promise<ObjectListing> {
    return this.#call('list', [prefix, startAfter])
  }

  delete(keys: readonly string[]): Promise<void> {
    return this.#call('delete', [keys])
  }

  keepsVersions(): Promise<boolean> {
    return this.#call('keepsVersions', [])
  }

  /** Fails the calls in flight, and all later ones. */
  async [Symbol.asyncDispose](): Promise<void> {
    const worker = this.#worker
    this.#fail('the store is closed', Number.POSITIVE_INFINITY)
    await worker?.terminate()
  }

  #call<M extends Method>(
    method: M,
    args: Parameters<S3Requests[M]>,
    transfer: readonly Uint8Array[] = [],
  ): Promise<Awaited<ReturnType<S3Requests[M]>>> {
    const { promise, resolve, reject } = Promise.withResolvers<Awaited<ReturnType<S3Requests[M]>>>()
    const { timeoutMs } = this.#options
    const id = this.#nextId++
    const timer = this.#clock.setTimer(timeoutMs, () => {
      this.#worker?.postMessage({ id, method: 'abort' } satisfies WorkerMessage)
      this.#settle(unavailable(id, `no response within ${timeoutMs} ms`))
    })
    const subject = `Cannot ${verbs[method]} ${this.location}/${[args[0]].flat()[0] ?? ''}`
    this.#pending.set(id, ({ value, failure }) => {
      timer.cancel()
      if (failure === undefined) resolve(value as Awaited<ReturnType<S3Requests[M]>>)
      else reject(new ObjectStoreError(failure.code, `${subject}: ${this.#redact(failure.reason)}`))
    })
    const worker = this.#worker ?? this.#start()
    if (worker === undefined) this.#settle(unavailable(id, `${this.#outage?.reason}`))
    const buffers = transfer.map(({ buffer }) => buffer as ArrayBuffer)
    worker?.postMessage({ id, method, args } satisfies WorkerMessage, buffers)
    // Only a call in flight keeps the process alive.
    worker?.ref()
    return promise
  }

  #settle(reply: Reply): void {
    this.#pending.get(reply.id)?.(reply)
    this.#pending.delete(reply.id)
    if (this.#pending.size === 0) this.#worker?.unref()
  }

  /** Returns undefined during an outage of the thread. */
  #start(): Worker | undefined {
    if (this.#outage !== undefined && this.#clock.monotonic() < this.#outage.untilMs)
      return undefined
    const fail = (error: unknown) =>
      this.#fail(`its thread failed: ${error}`, this.#clock.monotonic() + restartDelayMs)
    try {
      const worker = new Worker(new URL(workerUrl), {
        workerData: { workerUrl, options: this.#options },
        resourceLimits: { maxYoungGenerationSizeMb: 4, maxOldGenerationSizeMb: 256 },
      })
      worker.on('message', (reply: Reply) => this.#settle(reply))
      worker.on('error', (error) => this.#worker === worker && fail(error))
      worker.on('exit', (code) => this.#worker === worker && fail(`exit code ${code}`))
      this.#worker = worker
    } catch (error) {
      fail(error)
    }
    return this.#worker
  }

  #fail(reason: string, untilMs: number): void {
    this.#worker = undefined
    this.#outage = { reason, untilMs }
    for (const id of this.#pending.keys()) this.#settle(unavailable(id, reason))
  }

  /** A server's message may quote the request. A short key would match ordinary words. */
  #redact(text: string): string {
    return Object.values(this.#options.credentials ?? {})
      .filter((secret) => secret.length >= 8)
      .reduce((redacted, secret) => redacted.replaceAll(secret, '[hidden]'), text)
  }
}

function unavailable(id: number, reason: string): Reply {
  return { id, failure: { code: 'UNAVAILABLE', reason } }
}

/** A transfer takes the whole `ArrayBuffer`. A small part of one is copied instead. */
function isTransferable({ buffer, length }: Buffer): boolean {
  const isMost = buffer instanceof ArrayBuffer && 2 * length > buffer.byteLength
  return isMost && !isMarkedAsUntransferable(buffer)
}

function asBuffer({ buffer, byteOffset, length }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, length)
}
