/**
 * Bounds the memory of gRPC responses. A call that serves records fetches batches from a leader,
 * decodes them, and queues messages for its client. Each stage takes a lease in the broker's memory
 * pool. Sizes are known only afterwards, so the pool can be *overdrawn*. Calls then wait before
 * they decode more, and the pool may *evict* a call, which resets its stream.
 */
import { constants, type ServerHttp2Stream } from 'node:http2'
import {
  type Metadata,
  ServerInterceptingCall,
  type ServerInterceptingCallInterface,
  type ServerInterceptor,
} from '@grpc/grpc-js'
import type { Logger, MemoryHolder, MemoryKind, MemoryLease, MemoryPool } from '@naru/base'
import { NaruError } from '@naru/client'
import { type Budgeted, type ReadBudget, unlimitedBudget } from '@naru/client/internal'
import { maxHorizonGrowthBytes } from '@naru/records'
import { relayFootprint } from '@naru/replicas'
import { internalsOf, resetStream } from '@naru/rpc'
import { turnsOf } from './turn-gate.ts'
import type { CallTurns } from './turns.ts'

/** Reserved before decoding a batch, whose size is known only afterwards. */
const estimatedBatchBytes = 1 << 20
/**
 * Queued messages keep their batch in memory. A larger batch is sent before the next is decoded.
 */
const smallBatchBytes = 256 << 10
/** Responses up to this size are sent even while the pool is overdrawn. */
const smallResponseBytes = 64 << 10
/**
 * The least progress that a message counts for. A call sends at most one in each tick, so a busy
 * broker limits how many small ones even the fastest client can read.
 */
const minProgressBytes = 8 << 10

/** The request metadata is the only object that both an interceptor and a handler see. */
const budgets = new WeakMap<Metadata, ResponseMemory>()

export function readBudgetOf(call: { readonly metadata: Metadata }): ReadBudget {
  return budgets.get(call.metadata) ?? unlimitedBudget
}

/** Names the principal in whose turn the call waits for memory. */
export function setMemoryOwner(metadata: Metadata, principal: string): void {
  const memory = budgets.get(metadata)
  if (memory !== undefined) memory.principal = principal
}

/** Charges response memory to the pool. Wraps the call, which hides its HTTP/2 stream. */
export function chargeResponses(pool: MemoryPool, logger: Logger): ServerInterceptor {
  return ({ path: method, requestStream }, call) => {
    const { stream } = internalsOf(call)
    const memory = new ResponseMemory(pool, {
      stream,
      turns: turnsOf(stream),
      hasAcknowledgements: requestStream,
      onEvicted: () => logger.warn('call-evicted', { client: call.getPeer(), method }),
    })
    return new ChargedCall(call, memory)
  }
}

class ChargedCall extends ServerInterceptingCall {
  readonly #memory: ResponseMemory

  constructor(call: ServerInterceptingCallInterface, memory: ResponseMemory) {
    super(call, {
      start: (next) =>
        next({
          onReceiveMetadata(metadata, forward) {
            budgets.set(metadata, memory)
            forward(metadata)
          },
        }),
    })
    this.#memory = memory
  }

  override sendMessage(message: unknown, callback: () => void): void {
    super.sendMessage(message, () => {
      this.#memory.sent()
      callback()
    })
    this.#memory.queued()
  }
}

interface Reader {
  readonly stream: ServerHttp2Stream
  readonly turns: CallTurns
  /** Whether the call can also wait for a message from its client. */
  readonly hasAcknowledgements: boolean
  readonly onEvicted: () => void
}

/** The fetched batches, decoded records and unsent message of a call. Released with its stream. */
class ResponseMemory implements ReadBudget, MemoryHolder<MemoryKind> {
  readonly #pool: MemoryPool
  readonly #turns: CallTurns
  readonly #hasAcknowledgements: boolean
  readonly #stream: ServerHttp2Stream
  readonly #onEvicted: () => void
  readonly #unsent: MemoryLease
  readonly #fetched = new Set<MemoryLease>()
  #decoded: MemoryLease | undefined
  #isWaitingToDecode = false
  #onSent: (() => void) | undefined
  #waits: AbortController | undefined
  #isClosed = false
  transferredBytes = 0
  principal = ''

  constructor(pool: MemoryPool, { stream, turns, hasAcknowledgements, onEvicted }: Reader) {
    this.#pool = pool
    this.#turns = turns
    this.#hasAcknowledgements = hasAcknowledgements
    this.#stream = stream
    this.#onEvicted = onEvicted
    this.#unsent = pool.charge('grpc-response', 0)
    stream.once('close', pool.watch(this))
    stream.once('close', () => this.#close())
  }

  get allowsPrefetch(): boolean {
    return this.#pool.available('grpc-fetch') > this.#pool.capacityBytes / 2
  }

  /** A batch is decompressed in one step, before its size is known, so it needs a limit. */
  get maxBatchBytes(): number {
    return this.#pool.maxBatchBytes + maxHorizonGrowthBytes
  }

  /**
   * Fetches without a lease, so that an idle long poll reserves nothing. If the result does not fit
   * the pool, it is dropped, and fetched again once there is room for it.
   */
  async fetch<T>(run: () => Promise<T>, sizeOf: (value: T) => number): Promise<Budgeted<T>> {
    const resultOrRequiredBytes = await run().then((value) => {
      const bytes = relayFootprint(sizeOf(value))
      if (bytes === 0) return { value, [Symbol.dispose]() {} }
      const lease = this.#pool.tryAcquire('grpc-fetch', bytes)
      return lease === undefined ? bytes : this.#keep(value, lease)
    })
    if (typeof resultOrRequiredBytes !== 'number') return resultOrRequiredBytes
    const lease = await this.#acquire('grpc-fetch', resultOrRequiredBytes)
    try {
      const value = await run()
      lease.resize(relayFootprint(sizeOf(value)))
      return this.#keep(value, lease)
    } catch (error) {
      lease.release()
      throw error
    }
  }

  async decode<T>(run: () => T, sizeOf: (value: T) => number): Promise<T> {
    const turns = this.#turns
    while ((this.#decoded?.bytes ?? 0) > smallBatchBytes) {
      if (this.#unsent.bytes > 0) await this.#whenSent()
      // A waiting step may send the next message.
      else if (turns.isWaiting) await turns.yield()
      else break
    }
    this.#isWaitingToDecode = true
    this.#decoded?.release()
    // Before the reservation, with which a few hundred waiting calls would exhaust the pool.
    if (!turns.tryRun()) await turns.yield()
    this.#decoded = this.#isClosed
      ? undefined
      : this.#pool.tryAcquire('grpc-response', estimatedBatchBytes)
    // Calls that were granted at the same time may have decoded far more than they reserved.
    while (this.#decoded === undefined || this.#pool.isOverdrawn('grpc-response')) {
      this.#decoded?.release()
      this.#decoded = await this.#acquire('grpc-response', estimatedBatchBytes)
      if (!turns.tryRun()) await turns.yield()
    }
    this.#isWaitingToDecode = false
    const value = run()
    this.#decoded.resize(sizeOf(value))
    return value
  }

  /** Charges a serialized message. Only a call's first one may end the call for lack of memory. */
  queued(): void {
    const bytes = this.#stream.writableLength
    const isUnreserved = this.transferredBytes === 0 && this.#decoded === undefined
    const isExcess = isUnreserved && bytes > smallResponseBytes
    if (isExcess && this.#pool.isOverdrawn('grpc-response')) this.evict()
    else this.#unsent.resize(relayFootprint(bytes))
  }

  sent(): void {
    this.transferredBytes += Math.max(this.#unsent.bytes, minProgressBytes)
    this.#unsent.resize(0)
    this.#onSent?.()
  }

  get isWaitingForBroker(): boolean {
    if (this.#turns.isConnectionPaused) return true
    if (this.#unsent.bytes > 0) return false
    return !this.#hasAcknowledgements || this.#isWaitingToDecode || this.#turns.isWaiting
  }

  heldBytes(kind: MemoryKind): number {
    const decodedBytes = this.#isWaitingToDecode ? 0 : (this.#decoded?.bytes ?? 0)
    if (kind === 'grpc-response') return this.#unsent.bytes + decodedBytes
    if (kind !== 'grpc-fetch') return 0
    return [...this.#fetched].reduce((sum, { bytes }) => sum + bytes, 0)
  }

  /** gRPC clients report this code as RESOURCE_EXHAUSTED. */
  evict(): void {
    this.#onEvicted()
    resetStream(this.#stream, constants.NGHTTP2_ENHANCE_YOUR_CALM)
  }

  #whenSent(): Promise<void> {
    return new Promise((resolve) => {
      this.#onSent = resolve
    })
  }

  async #acquire(kind: MemoryKind, bytes: number): Promise<MemoryLease> {
    this.#waits ??= new AbortController()
    const { signal } = this.#waits
    const lease = this.#isClosed
      ? undefined
      : await this.#pool.acquire(kind, bytes, signal, this.principal)
    if (lease !== undefined && !this.#isClosed) return lease
    lease?.release()
    // All the calls of a connection may end at once.
    await this.#turns.yield()
    throw new NaruError('NARU_CLOSED', 'The call ended while waiting for memory')
  }

  #keep<T>(value: T, lease: MemoryLease): Budgeted<T> {
    if (this.#isClosed) lease.release()
    else this.#fetched.add(lease)
    const release = () => {
      this.#fetched.delete(lease)
      lease.release()
    }
    return { value, [Symbol.dispose]: release }
  }

  #close(): void {
    this.#isClosed = true
    // The default reason would capture a stack trace.
    this.#waits?.abort(null)
    this.#onSent?.()
    for (const lease of [this.#unsent, this.#decoded, ...this.#fetched]) lease?.release()
  }
}
