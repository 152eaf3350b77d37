/** An object store in virtual time. Each request takes effect atomically, in its own event. */
import { hash } from 'node:crypto'
import {
  assert,
  type Clock,
  maxKeysPerRequest,
  type ObjectListing,
  type ObjectStore,
  ObjectStoreError,
  type StoredObject,
} from '@naru/base'
import { healthyObjectStore } from './object-store-faults.ts'
import type { SeededRandom } from './seeded-random.ts'

export interface ObjectChange {
  readonly key: string
  /** Undefined for a new object. */
  readonly before: Buffer | undefined
  /** Undefined for a deletion. */
  readonly after: Buffer | undefined
  /** The clock that was passed to `connect`. Undefined for direct access. */
  readonly process: Clock | undefined
}

export interface ObjectRequest {
  readonly method: Exclude<keyof ObjectStore, 'location'>
  /** The prefix of a listing, or the first key of a deletion. */
  readonly key: string
  readonly process: Clock
}

type Outcome<T> = { readonly value: T } | ObjectStoreError

export class SimulatedObjectStore {
  readonly location = 'simulated://bucket'
  faults = healthyObjectStore
  /** During an outage, requests fail or time out without effect. Late writes still arrive. */
  isDown = false
  /** Imitates a store without conditional writes. */
  ignoredConditions: readonly ('If-Match' | 'If-None-Match')[] = []
  /** Imitates SSE-KMS, with which a write of the same content changes the version. */
  hasUniqueVersions = false
  /** Called as each request is sent. An error that it returns fails the request, without effect. */
  fault: ((request: ObjectRequest) => ObjectStoreError | undefined) | undefined
  /** Called after each change of an object. */
  onChange: ((change: ObjectChange) => void) | undefined
  readonly #clock: Clock
  readonly #random: SeededRandom
  readonly #objects = new Map<string, StoredObject>()
  #pendingWrites = 0
  #lastVersion = 0

  constructor(clock: Clock, random: SeededRandom) {
    this.#clock = clock
    this.#random = random
  }

  /** The number of writes and deletions that were sent and may yet take effect. */
  get pendingWrites(): number {
    return this.#pendingWrites
  }

  /** Direct access, like `read`, `write` and `remove`: immediate and free of faults. Sorted. */
  keys(prefix = ''): string[] {
    return [...this.#objects.keys()].filter((key) => key.startsWith(prefix)).sort()
  }

  read(key: string): Buffer | undefined {
    return this.#objects.get(key)?.bytes
  }

  write(key: string, bytes: Buffer): void {
    this.#set(key, bytes, undefined)
  }

  remove(key: string): void {
    this.#set(key, undefined, undefined)
  }

  /**
   * Returns a client whose responses arrive on the timers of `process`, and so never after its
   * death. The requests that it has sent still take effect.
   */
  connect(process: Clock = this.#clock): ObjectStore & AsyncDisposable {
    const send = <T>(method: ObjectRequest['method'], key: string, apply: () => T) =>
      this.#send({ method, key, process }, apply)
    return {
      location: this.location,
      get: (key) =>
        send('get', key, () => {
          const stored = this.#objects.get(key)
          return stored && { ...stored, bytes: Buffer.from(stored.bytes) }
        }),
      getRange: (key, { position, length }) =>
        send('getRange', key, () => {
          const bytes = this.read(key)
          return bytes && Buffer.from(bytes.subarray(position, position + length))
        }),
      put: (key, parts) => {
        const bytes = Buffer.concat(parts)
        return send('put', key, () => this.#set(key, bytes, process))
      },
      replace: (key, source, version) => {
        const bytes = Buffer.from(source)
        return send('replace', key, () => {
          const replace = () => this.#replace(key, { bytes, version }, process)
          if (this.#random.chance(this.faults.retryChance)) replace()
          return replace()
        })
      },
      list: (prefix, startAfter = '') => {
        assert(/^$|\/$/.test(prefix), `A prefix must end with a slash, got ${prefix}`)
        return send('list', prefix, () => this.#list(prefix, startAfter))
      },
      delete: ([...keys]) => {
        assert(keys.length <= maxKeysPerRequest, `Cannot delete ${keys.length} objects at once`)
        return send('delete', keys[0] ?? '', () => this.#delete(keys, process))
      },
      [Symbol.asyncDispose]: async () => {},
    }
  }

  #send<T>(request: ObjectRequest, apply: () => T): Promise<T> {
    const { method, process } = request
    const { faults } = this
    const random = this.#random
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    const timeout = process.setTimer(faults.timeoutMs, () => reject(this.#unavailable('timed out')))
    const respond = (outcome: Outcome<T>) =>
      process.setTimer(this.#delayMs(), () => {
        timeout.cancel()
        if (outcome instanceof ObjectStoreError) reject(outcome)
        else resolve(outcome.value)
      })
    const injected = this.fault?.(request)
    const isWrite = method === 'put' || method === 'replace' || method === 'delete'
    const isLate = isWrite && !this.isDown && !injected && random.chance(faults.lateChance)
    const delayMs = isLate ? faults.timeoutMs + random.below(faults.maxLateMs + 1) : this.#delayMs()
    if (isWrite) this.#pendingWrites++
    this.#clock.setTimer(delayMs, () => {
      if (isWrite) this.#pendingWrites--
      if (isLate) return void attempt(apply)
      const outcome = injected ?? this.#serve(apply)
      if (outcome !== undefined) respond(outcome)
    })
    return promise
  }

  /** Returns undefined if there is no response. */
  #serve<T>(apply: () => T): Outcome<T> | undefined {
    const { faults } = this
    const random = this.#random
    if (this.isDown) return random.chance(0.5) ? this.#unavailable('was refused') : undefined
    if (random.chance(faults.failBeforeChance)) return this.#unavailable('failed')
    const isLost = random.chance(faults.timeoutChance)
    if (isLost && random.chance(0.5)) return undefined
    const outcome = attempt(apply)
    if (isLost) return undefined
    return random.chance(faults.failAfterChance) ? this.#unavailable('failed') : outcome
  }

  #replace(
    key: string,
    { bytes, version }: { bytes: Buffer; version: string | undefined },
    process: Clock,
  ): string {
    const condition = version === undefined ? 'If-None-Match' : 'If-Match'
    if (this.#objects.get(key)?.version !== version && !this.ignoredConditions.includes(condition))
      throw new ObjectStoreError('CONFLICT', `Object ${this.location}/${key} has changed`)
    this.#set(key, bytes, process)
    return this.#versionOf(bytes)
  }

  #list(prefix: string, startAfter: string): ObjectListing {
    const keys = this.keys(prefix).filter((key) => key > startAfter)
    const objects = keys
      .slice(0, this.faults.pageSize)
      .map((key) => ({ key, sizeBytes: this.read(key)?.length ?? 0 }))
    return { objects, isTruncated: keys.length > objects.length }
  }

  /** As in S3, the deletion of several keys is not atomic. */
  #delete(keys: readonly string[], process: Clock): void {
    const isPartial = keys.length > 1 && this.#random.chance(this.faults.failAfterChance)
    for (const key of keys)
      if (!isPartial || this.#random.chance(0.5)) this.#set(key, undefined, process)
    if (isPartial) throw this.#unavailable('failed for some keys')
  }

  #set(key: string, after: Buffer | undefined, process: Clock | undefined): void {
    const before = this.read(key)
    this.#lastVersion++
    if (after === undefined) this.#objects.delete(key)
    else this.#objects.set(key, { bytes: after, version: this.#versionOf(after) })
    if (before !== undefined || after !== undefined)
      this.onChange?.({ key, before, after, process })
  }

  /** The version of the latest write. By default, equal content has equal versions. */
  #versionOf(bytes: Buffer): string {
    return this.hasUniqueVersions ? String(this.#lastVersion) : hash('md5', bytes)
  }

  #delayMs(): number {
    return -this.faults.delayMs * Math.log(1 - this.#random.uint32() / 2 ** 32)
  }

  #unavailable(outcome: string): ObjectStoreError {
    return new ObjectStoreError('UNAVAILABLE', `A request to ${this.location} ${outcome}`)
  }
}

function attempt<T>(apply: () => T): Outcome<T> {
  try {
    return { value: apply() }
  } catch (error) {
    if (error instanceof ObjectStoreError) return error
    throw error
  }
}
