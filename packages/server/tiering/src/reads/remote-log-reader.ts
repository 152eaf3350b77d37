/**
 * Reads the records of a tiered partition that are only in the object store.
 *
 * A fetch calls `poll`, which never waits: it returns cached records, or starts a download whose
 * end wakes the fetch. `read` and `search` serve occasional lookups, and wait for a limited time.
 * All find their objects through the partition's manifest. See read-stream.ts, ticket.ts, and
 * "Reads" in docs/internals/TIERED-STORAGE.md.
 */
import type { Clock, Logger } from '@naru/base'
import type { ReadRequest } from '@naru/log'
import { isError, type KafkaError, kafkaErrors, type Result } from '@naru/model'
import { type Loss, type Manifest, manifestName } from '@naru/remote-log'
import type {
  RemoteClient,
  RemoteReader,
  RemoteRecords,
  RemoteSearch,
  TieredReplica,
} from '@naru/replicas'
import { RemoteLogError, type TieringError, toRetriableError, toTieringError } from '../errors.ts'
import type { PartitionObjects } from '../partition-objects.ts'
import { CachedObjects } from './cached-objects.ts'
import { readCachedRecords } from './cached-records.ts'
import type { ReadCache } from './read-cache.ts'
import { type BlockRequest, type BlockSource, readTimeoutMs } from './read-stream.ts'
import type { Readers } from './readers.ts'
import { StreamTable } from './stream-table.ts'
import { type Ticket, TicketClosedError } from './ticket.ts'
import { mayMatch, TimestampSearch } from './timestamp-search.ts'

const retryBackoffMs = 500
const maxRememberedFailures = 64
/** For how long a failed download that is not retried counts as the reader's `failure`. */
const failureTtlMs = 60_000
const logIntervalMs = 60_000
/** The broker's own reads get a share of the cache as if they came from one more principal. */
const brokerPrincipal = ''

const timedOut = kafkaErrors.KAFKA_STORAGE_ERROR.withMessage(
  `The remote log could not be read within ${readTimeoutMs} ms`,
)
const claiming = kafkaErrors.NOT_LEADER_OR_FOLLOWER.withMessage(
  'The new leader is reading the manifest of the remote log',
)
const overloaded = kafkaErrors.KAFKA_STORAGE_ERROR.withMessage('Too many remote reads are waiting')

export interface RemoteLogReaderOptions {
  readonly objects: PartitionObjects
  readonly cache: ReadCache
  readonly readers: Readers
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

/** Ends an attempt whose manifest has been replaced, or whose ticket has been closed. */
const superseded = Symbol('superseded')

export class RemoteLogReader implements RemoteReader {
  version = 0
  readonly #options: RemoteLogReaderOptions
  #objects: CachedObjects
  readonly #openedMs: number
  readonly #streams: StreamTable
  /** By offset. Kept until a retry succeeds, so that a client that rarely fetches sees them too. */
  readonly #failures = new Map<bigint, { error: KafkaError; retryAtMs: number }>()
  readonly #counters = { fetchedBytes: 0, downloadedBytes: 0, failures: 0, losses: 0 }
  #outage: { error: TieringError; untilMs: number } | undefined
  #lastFailure: ReadFailure | undefined
  #nextLogMs = 0
  #isClosed = false

  constructor(options: RemoteLogReaderOptions) {
    this.#options = options
    const { cache, readers, clock } = options
    this.#objects = this.#newObjects()
    const source: BlockSource = {
      canReadAhead: (offset) => this.#isRemote(offset) && !this.#failures.has(offset),
      isCached: (offset) => this.#objects.blockAt(offset) !== undefined,
      load: (request, isAwaited) => this.#load(request, isAwaited),
      wake: () => this.wake(),
    }
    this.#streams = new StreamTable({ source, readers, limits: cache.limits, clock })
    this.#openedMs = clock.monotonic()
  }

  get stats(): ReadStats {
    return { ...this.#counters, lastFailure: this.#lastFailure }
  }

  /** Why the store failed the latest download, if it did recently. */
  get failure(): TieringError | undefined {
    const { clock } = this.#options
    const outage = this.#outage
    return outage !== undefined && clock.monotonic() < outage.untilMs ? outage.error : undefined
  }

  get manifestError(): KafkaError | undefined {
    const manifest = this.#manifest
    return isError(manifest) ? manifest : undefined
  }

  poll(request: ReadRequest, client: RemoteClient): Result<RemoteRecords> | undefined {
    const { offset } = request
    const nowMs = this.#options.clock.monotonic()
    const error = this.manifestError
    if (error !== undefined) return error === claiming ? undefined : error
    const cached = readCachedRecords(this.#objects, request, this.#options.cache.limits)
    if (cached !== undefined) {
      const { records, aborted, endOffset } = cached
      this.#counters.fetchedBytes += records.length
      this.#failures.delete(offset)
      const stream = this.#streams.streamAt(client, offset)
      stream?.onHit(offset, cached)
      if (!this.#isRemote(endOffset)) stream?.close()
      return { records, aborted }
    }
    const failure = this.#failures.get(offset)
    if (failure !== undefined && nowMs < failure.retryAtMs) return failure.error
    const stream = this.#streams.streamAt(client, offset)
    if (stream === undefined) return overloaded
    const mayWait = stream.onMiss(offset, request.maxBytes)
    return failure?.error ?? (mayWait ? undefined : timedOut)
  }

  read(request: ReadRequest): Promise<Result<Buffer>> {
    const { offset } = request
    return this.#await(brokerPrincipal, offset, (manifest, ticket) =>
      this.#objects.read(manifest, { offset, ticket }, (block) => Buffer.from(block.read(request))),
    )
  }

  async search(request: RemoteSearch): Promise<Result<Buffer> | undefined> {
    const manifest = this.#manifest
    if (isError(manifest)) return manifest
    if (!mayMatch(manifest, request)) return undefined
    const { principal = brokerPrincipal, from } = request
    return this.#await(principal, from, (current, ticket) =>
      new TimestampSearch(this.#objects, current, request, ticket).run(),
    )
  }

  /** Wakes the fetches that wait for this partition. */
  wake(): void {
    this.version++
    if (!this.#isClosed) this.#options.onReadable()
  }

  /** Empties the cache. Must precede any read after a repair, which may have given up records. */
  reset(): void {
    this.#streams.clear()
    this.#objects.close()
    this.#objects = this.#newObjects()
    this.#failures.clear()
    this.wake()
  }

  close(): void {
    this.#isClosed = true
    this.#streams.clear()
    this.#objects.close()
  }

  get #manifest(): Result<Manifest> {
    if (this.#isClosed) return kafkaErrors.NOT_LEADER_OR_FOLLOWER
    const { manifest, failure } = this.#options.source
    if (manifest !== undefined) return manifest
    if (failure !== undefined) return toKafkaError(failure)
    if (this.#options.clock.monotonic() < this.#openedMs + readTimeoutMs) return claiming
    return kafkaErrors.KAFKA_STORAGE_ERROR.withMessage('The manifest has not been read yet')
  }

  #newObjects(): CachedObjects {
    const { objects, cache } = this.#options
    return new CachedObjects(objects, cache, (bytes) => {
      this.#counters.downloadedBytes += bytes
      this.#outage = undefined
    })
  }

  #isRemote(offset: bigint): boolean {
    return offset < this.#options.replica.log.logStartOffset
  }

  /** See {@link BlockSource.load}. */
  async #load(request: BlockRequest, isAwaited: () => boolean): Promise<bigint | undefined> {
    const { offset } = request
    const result = await this.#attempt(offset, (manifest) => this.#objects.load(manifest, request))
    if (result === superseded) return offset
    this.wake()
    if (isError(result)) {
      if (isAwaited()) this.#remember(offset, result)
      return undefined
    }
    if (result > offset) this.#failures.delete(offset)
    return result
  }

  #remember(offset: bigint, error: KafkaError): void {
    const { clock } = this.#options
    const failures = this.#failures
    failures.delete(offset)
    failures.set(offset, { error, retryAtMs: clock.monotonic() + retryBackoffMs })
    if (failures.size > maxRememberedFailures) failures.delete(failures.keys().next().value ?? 0n)
    if (!this.#isClosed) clock.setTimer(retryBackoffMs, () => this.wake())
  }

  /** Runs a read, and waits for it until the timeout. A later call finds its downloads cached. */
  async #await<T>(
    principal: string,
    offset: bigint,
    run: (manifest: Manifest, ticket: Ticket) => Promise<T>,
  ): Promise<Result<T>> {
    const { readers, clock } = this.#options
    const read = readers.open({ principal }, (reader, onClosed) => {
      const ticket = reader.newTicket({ isUrgent: true })
      const close = () => {
        ticket.close()
        onClosed()
      }
      return { ticket, close }
    })
    if (read === undefined) return overloaded
    const timeout = Promise.withResolvers<KafkaError>()
    const timer = clock.setTimer(readTimeoutMs, () => timeout.resolve(timedOut))
    try {
      for (;;) {
        const attempt = this.#attempt(offset, (manifest) => run(manifest, read.ticket))
        const result = await Promise.race([attempt, timeout.promise])
        if (result !== superseded) return result
      }
    } finally {
      timer.cancel()
      read.close()
    }
  }

  async #attempt<T>(
    offset: bigint,
    run: (manifest: Manifest) => Promise<T>,
  ): Promise<Result<T> | typeof superseded> {
    const manifest = this.#manifest
    if (isError(manifest)) return manifest
    const result = await run(manifest)
      .catch((error: unknown) =>
        error instanceof TicketClosedError
          ? superseded
          : this.#report(offset, manifest, toTieringError(error)),
      )
      .catch((error: unknown) => {
        this.#options.onFatal(error)
        return kafkaErrors.UNKNOWN_SERVER_ERROR
      })
    return this.#isClosed ? kafkaErrors.NOT_LEADER_OR_FOLLOWER : result
  }

  #report(offset: bigint, manifest: Manifest, error: TieringError): KafkaError | typeof superseded {
    const { clock, logger, replica, source, onLoss } = this.#options
    if (this.#isClosed) return toKafkaError(error)
    // A read that has raced with a merge or a deletion is not a fault.
    if (error.code === 'CONFLICT') {
      if (source.manifest !== manifest) return superseded
      // This leader's manifest is not the store's. Reporting it makes the leader read it again.
      if (offset >= manifest.startOffset) onLoss({ name: manifestName, isMissing: true })
      return toKafkaError(error)
    }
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

/** Rule T8. Clients pass CORRUPT_MESSAGE to the application. */
function toKafkaError(error: TieringError): KafkaError {
  if (isLoss(error)) return kafkaErrors.CORRUPT_MESSAGE.withMessage(error.message)
  return toRetriableError(error)
}
