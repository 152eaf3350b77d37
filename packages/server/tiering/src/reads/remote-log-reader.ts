/** Reads the records below the local log. See "Reads" in docs/internals/TIERED-STORAGE.md. */
import { type Clock, type Logger, min, type Timer } from '@naru/base'
import type { ReadRequest } from '@naru/log'
import { isError, type KafkaError, kafkaErrors, type Result } from '@naru/model'
import { endOffsetOf } from '@naru/records'
import { type Loss, type Manifest, manifestName } from '@naru/remote-log'
import type { RemoteReader, RemoteRecords, RemoteSearch, TieredReplica } from '@naru/replicas'
import { RemoteLogError, type TieringError, toTieringError } from '../errors.ts'
import type { PartitionObjects } from '../partition-objects.ts'
import { type CachedBlock, CachedObjects } from './cached-objects.ts'
import type { ReadCache } from './read-cache.ts'
import { mayMatch, TimestampSearch } from './timestamp-search.ts'

/** After this time a read fails retriably. Its download continues. */
export const readTimeoutMs = 5_000
/** For how long a queued download stays wanted after its latest fetch. */
const unpolledLoadMs = 2 * readTimeoutMs
const retryBackoffMs = 500
/** How long a new block is protected from eviction, for the fetch that asked for it to return. */
const maxHoldMs = 3_000
/** How long a partly read block stays protected, within `maxHoldMs`. */
const refetchHoldMs = 500
const prefetchBlocks = 4
const maxRememberedFailures = 64
/** For how long a failed download that is not retried counts as the reader's `failure`. */
const failureTtlMs = 60_000
const logIntervalMs = 60_000
/** Fairness between principals covers the broker's own reads as those of one more. */
const brokerPrincipal = ''

const timedOut = kafkaErrors.KAFKA_STORAGE_ERROR.withMessage(
  `The remote log could not be read within ${readTimeoutMs} ms`,
)
const overloaded = kafkaErrors.KAFKA_STORAGE_ERROR.withMessage('Too many remote reads are waiting')

export interface RemoteLogReaderOptions {
  readonly objects: PartitionObjects
  readonly cache: ReadCache
  readonly clock: Clock
  readonly logger: Logger
  readonly replica: { readonly log: Pick<TieredReplica['log'], 'name' | 'logStartOffset'> }
  /** The confirmed manifest, or why there is none. */
  readonly source: {
    readonly manifest: Manifest | undefined
    readonly failure: TieringError | undefined
  }
  /** Called when `poll` may have a new result. */
  readonly onReadable: () => void
  /** Called with each download of a lost object, or with a manifest that may be outdated. */
  readonly onLoss: (loss: Loss) => void
  /** Called with a bug. */
  readonly onFatal: (error: unknown) => void
}

/** Counted since this broker became the leader. */
export interface ReadStats {
  /** Bytes of batches that were returned to fetches. */
  readonly fetchedBytes: number
  /** Bytes of batches and indexes that were downloaded. */
  readonly downloadedBytes: number
  /** Failed downloads, including those of lost objects. */
  readonly failures: number
  /** Downloads that found an object missing or corrupt. */
  readonly losses: number
  readonly lastFailure: ReadFailure | undefined
}

export interface ReadFailure {
  readonly offset: bigint
  readonly error: TieringError
  /** Wall-clock time. */
  readonly timestampMs: number
}

/** A download for `poll`, which is queued or running. */
interface Load {
  readonly startedMs: number
  wantedUntilMs: number
  timer: Timer | undefined
}

export class RemoteLogReader implements RemoteReader {
  version = 0
  readonly #options: RemoteLogReaderOptions
  #objects: CachedObjects
  readonly #openedMs: number
  /** By offset. */
  readonly #loads = new Map<bigint, Load>()
  /** By offset. Kept until a retry succeeds, so that a client that rarely fetches sees them too. */
  readonly #failures = new Map<bigint, { error: KafkaError; retryAtMs: number }>()
  readonly #counters = { fetchedBytes: 0, failures: 0, losses: 0 }
  #outage: { error: TieringError; untilMs: number } | undefined
  #lastFailure: ReadFailure | undefined
  #nextLogMs = 0
  #isClosed = false

  constructor(options: RemoteLogReaderOptions) {
    this.#options = options
    this.#objects = new CachedObjects(options.objects, options.cache)
    this.#openedMs = options.clock.monotonic()
  }

  get stats(): ReadStats {
    const { downloadedBytes } = this.#objects
    return { ...this.#counters, downloadedBytes, lastFailure: this.#lastFailure }
  }

  /** Why the store failed the latest download, if it did recently. */
  get failure(): TieringError | undefined {
    const { clock } = this.#options
    const outage = this.#outage
    return outage !== undefined && clock.monotonic() < outage.untilMs ? outage.error : undefined
  }

  poll(request: ReadRequest, principal: string): Result<RemoteRecords> | undefined {
    const { clock, source } = this.#options
    const { offset } = request
    const nowMs = clock.monotonic()
    const manifest = this.#manifest
    if (isError(manifest)) {
      const isClaiming = source.failure === undefined && nowMs < this.#openedMs + readTimeoutMs
      return isClaiming && !this.#isClosed ? undefined : manifest
    }
    const cached = this.#objects.slotOf(offset)?.cached
    const load = this.#loads.get(offset)
    // Once another download has served the offset, this one would hold an unread block.
    if (load !== undefined) load.wantedUntilMs = cached === undefined ? nowMs + unpolledLoadMs : 0
    if (cached !== undefined) return this.#serve(cached, request)
    const failure = this.#failures.get(offset)
    if (load !== undefined)
      return failure?.error ?? (nowMs >= load.startedMs + readTimeoutMs ? timedOut : undefined)
    const isDue = failure === undefined || nowMs >= failure.retryAtMs
    return isDue && !this.#load(offset, { principal }) ? overloaded : failure?.error
  }

  async read(request: ReadRequest): Promise<Result<Buffer>> {
    const { offset } = request
    const cached =
      this.#objects.slotOf(offset)?.cached ??
      (await this.#await(brokerPrincipal, offset, (manifest) =>
        this.#objects.blockOf(manifest, { offset, maxBytes: 0 }),
      ))
    if (isError(cached)) return cached
    this.#options.cache.touch(cached)
    return Buffer.from(cached.block.read(request))
  }

  async search(request: RemoteSearch): Promise<Result<Buffer> | undefined> {
    const manifest = this.#manifest
    if (isError(manifest)) return manifest
    if (!mayMatch(manifest, request)) return undefined
    const { principal = brokerPrincipal, from } = request
    return this.#await(principal, from, async (current) => {
      const batch = await new TimestampSearch(this.#objects, current, request).run()
      return batch && Buffer.from(batch)
    })
  }

  /** Wakes the fetches that wait for this partition. */
  wake(): void {
    this.version++
    if (!this.#isClosed) this.#options.onReadable()
  }

  /**
   * Must be called before the first read of a repaired manifest. Its chunks have other boundaries,
   * so their blocks would overlap those that are cached or still downloading.
   */
  reset(): void {
    const { objects, cache } = this.#options
    const { downloadedBytes } = this.#objects
    this.#objects.clear()
    this.#objects = new CachedObjects(objects, cache)
    this.#objects.downloadedBytes = downloadedBytes
    this.#failures.clear()
  }

  close(): void {
    this.#isClosed = true
    for (const { timer } of this.#loads.values()) timer?.cancel()
    this.#objects.clear()
  }

  get #manifest(): Result<Manifest> {
    if (this.#isClosed) return kafkaErrors.NOT_LEADER_OR_FOLLOWER
    const { manifest, failure } = this.#options.source
    if (manifest !== undefined) return manifest
    if (failure !== undefined) return toKafkaError(failure)
    return kafkaErrors.KAFKA_STORAGE_ERROR.withMessage('The manifest has not been read yet')
  }

  /** Copies the batches, because callers change them in place and recycle their buffer. */
  #serve(cached: CachedBlock, request: ReadRequest): RemoteRecords {
    const { cache, clock } = this.#options
    const { block, lastReadOffset } = cached
    const { offset, allocate = Buffer.allocUnsafe } = request
    const batches = block.read(request)
    const endOffset = endOffsetOf(batches)
    if (endOffset === undefined) return { records: Buffer.alloc(0), aborted: [] }
    const records = allocate(batches.length)
    batches.copy(records)
    this.#counters.fetchedBytes += records.length
    this.#failures.delete(offset)
    cached.lastReadOffset = offset
    const isConsumed = endOffset >= min(block.endOffset, request.upTo)
    const holdMs = Math.min(cached.maxHoldMs, clock.monotonic() + refetchHoldMs)
    cache.touch(cached)
    cache.hold(cached, isConsumed ? 0 : holdMs)
    const isSequential = isConsumed || offset > (lastReadOffset ?? offset)
    if (isSequential) this.#prefetch(block.endOffset, prefetchBlocks)
    return { records, aborted: block.aborted }
  }

  /** Downloads those of the `count` blocks from `offset` on that are not cached. */
  #prefetch(offset: bigint, count: number): void {
    if (count === 0 || offset >= this.#options.replica.log.logStartOffset) return
    const slot = this.#objects.slotOf(offset)
    if (slot !== undefined) this.#prefetch(slot.endOffset, count - 1)
    else if (!this.#loads.has(offset) && !this.#failures.has(offset))
      this.#load(offset, { onPlanned: (endOffset) => this.#prefetch(endOffset, count - 1) })
  }

  /** Without a principal, the download is a prefetch. Returns false if it was refused. */
  #load(
    offset: bigint,
    { principal, ...request }: { principal?: string; onPlanned?: (endOffset: bigint) => void },
  ): boolean {
    const { cache, clock } = this.#options
    const startedMs = clock.monotonic()
    const load: Load = { startedMs, wantedUntilMs: startedMs + unpolledLoadMs, timer: undefined }
    const download = async () => {
      // The client may have left, or sought elsewhere, while the download was queued.
      if (clock.monotonic() < load.wantedUntilMs) {
        const onCached = (cached: CachedBlock) => this.#onLoaded(offset, cached)
        const result = await this.#attempt(offset, (manifest) =>
          this.#objects.blockOf(manifest, {
            ...request,
            offset,
            onCached,
            maxBytes: cache.blockBytes,
          }),
        )
        if (isError(result)) this.#remember(offset, result)
        else this.#onLoaded(offset, result)
      }
      load.timer?.cancel()
      this.#loads.delete(offset)
      this.wake()
    }
    if (!(principal === undefined ? cache.prefetch(download) : cache.schedule(principal, download)))
      return false
    this.#loads.set(offset, load)
    this.#remind(load)
    return true
  }

  /** Makes parked fetches poll again, so that they notice a timeout and keep the load wanted. */
  #remind(load: Load): void {
    load.timer = this.#options.clock.setTimer(readTimeoutMs, () => {
      this.#remind(load)
      this.wake()
    })
  }

  #onLoaded(offset: bigint, cached: CachedBlock): void {
    const { cache, clock } = this.#options
    this.#failures.delete(offset)
    this.#outage = undefined
    cached.maxHoldMs = clock.monotonic() + maxHoldMs
    cache.hold(cached, cached.maxHoldMs)
  }

  #remember(offset: bigint, error: KafkaError): void {
    const { clock } = this.#options
    const failures = this.#failures
    failures.delete(offset)
    failures.set(offset, { error, retryAtMs: clock.monotonic() + retryBackoffMs })
    if (failures.size > maxRememberedFailures) failures.delete(failures.keys().next().value ?? 0n)
    if (!this.#isClosed) clock.setTimer(retryBackoffMs, () => this.wake())
  }

  /** Runs a download, and waits for it until the timeout. A later call finds its results cached. */
  #await<T>(
    principal: string,
    offset: bigint,
    download: (manifest: Manifest) => Promise<T>,
  ): Promise<Result<T>> {
    const { cache, clock } = this.#options
    const { promise, resolve } = Promise.withResolvers<Result<T>>()
    const deadlineMs = clock.monotonic() + readTimeoutMs
    const timer = clock.setTimer(readTimeoutMs, () => resolve(timedOut))
    const isQueued = cache.schedule(principal, async () => {
      if (clock.monotonic() < deadlineMs + readTimeoutMs)
        resolve(await this.#attempt(offset, download))
    })
    if (!isQueued) resolve(overloaded)
    return promise.finally(() => timer.cancel())
  }

  async #attempt<T>(
    offset: bigint,
    download: (manifest: Manifest) => Promise<T>,
  ): Promise<Result<T>> {
    const manifest = this.#manifest
    if (isError(manifest)) return manifest
    const result = await download(manifest)
      .catch((error: unknown) => this.#report(offset, manifest, toTieringError(error)))
      .catch((error: unknown) => {
        this.#options.onFatal(error)
        return kafkaErrors.UNKNOWN_SERVER_ERROR
      })
    if (!this.#isClosed) return result
    this.#objects.clear()
    return kafkaErrors.NOT_LEADER_OR_FOLLOWER
  }

  #report(offset: bigint, manifest: Manifest, error: TieringError): KafkaError {
    const { clock, logger, replica, source, onLoss } = this.#options
    // The store has another manifest, and this leader has not replaced its own. It may be outdated.
    if (error.code === 'CONFLICT' && source.manifest === manifest)
      onLoss({ name: manifestName, isMissing: true })
    // A read that has raced with a deletion is not a fault.
    if (error.code === 'CONFLICT' || this.#isClosed) return toKafkaError(error)
    const isNews = error.code !== this.#lastFailure?.error.code
    this.#lastFailure = { offset, error, timestampMs: clock.now() }
    this.#counters.failures++
    if (isLoss(error)) this.#reportLoss(error)
    else this.#outage = { error, untilMs: clock.monotonic() + failureTtlMs }
    if (isNews || clock.monotonic() >= this.#nextLogMs) {
      this.#nextLogMs = clock.monotonic() + logIntervalMs
      const fields = { log: replica.log.name, offset, err: error }
      logger[isLoss(error) ? 'error' : 'warn']('remote-read-failed', fields)
    }
    return toKafkaError(error)
  }

  #reportLoss(error: TieringError): void {
    this.#counters.losses++
    if (error instanceof RemoteLogError && error.loss !== undefined)
      this.#options.onLoss(error.loss)
  }
}

function isLoss({ code }: TieringError): boolean {
  return code === 'MISSING' || code === 'CORRUPT'
}

/** Rule T8. Clients retry KAFKA_STORAGE_ERROR, and pass CORRUPT_MESSAGE to the application. */
function toKafkaError(error: TieringError): KafkaError {
  const kind = isLoss(error) ? kafkaErrors.CORRUPT_MESSAGE : kafkaErrors.KAFKA_STORAGE_ERROR
  return kind.withMessage(error.message)
}
