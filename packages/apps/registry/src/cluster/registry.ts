import { sleep } from '@naru/base'
import { Pacer } from '@naru/platform/isolation'
import { CallerLimit, type CompactedTopic, type FencedWriter, HttpError } from '@naru/service-kit'
import type { RegistryContext } from '../config.ts'
import { asStoreError, errors, unknownLeaderCode } from '../core/errors.ts'
import type { Decision } from '../core/model.ts'
import type { RecordCodec } from '../core/record-codec.ts'
import type { RegistryState } from '../core/state.ts'
import type { StoreShares } from '../core/store-shares.ts'
import { DeferredTask, deferAll, type Query, type SchemaSandbox, withAnalysis } from './analysis.ts'
import type { Election } from './election.ts'
import { forward, forwardedHeader, type RawRequest } from './forward.ts'

interface Dependencies {
  readonly state: RegistryState
  readonly codec: RecordCodec
  readonly shares: StoreShares
  readonly topic: Pick<CompactedTopic, 'catchUp'>
  readonly writer: Pick<FencedWriter, 'write'>
  readonly election: Pick<Election, 'leader'>
  readonly sandbox: SchemaSandbox
}

type Context = Pick<RegistryContext, 'anonymousFetch' | 'clock' | 'config'>

const retryBackoffMs = 50
const requestOverheadBytes = 16_384

/**
 * Runs queries on this instance and commands on the elected leader. Every instance replays the
 * schemas topic into memory, so its state may lag behind the leader's. To *catch up* is to read
 * that topic to its current end.
 */
export class Registry {
  readonly #context: Context
  readonly #dependencies: Dependencies
  readonly #pacer: Pacer
  /** A waiting request stays in memory even if its client disconnects. */
  readonly #waitingBytes: CallerLimit

  constructor(context: Context, dependencies: Dependencies) {
    this.#context = context
    this.#dependencies = dependencies
    this.#pacer = new Pacer(context.clock)
    this.#waitingBytes = new CallerLimit(context.config, 'max.buffered.bytes', 'waiting bytes')
  }

  /**
   * Reads from memory. An error such as "not found" may only mean that this instance lags, so the
   * query is then repeated after catching up.
   */
  read<T>(request: RawRequest, query: Query<T>): T | Promise<T> {
    try {
      return query(this.#dependencies.state, deferAll)
    } catch (error) {
      if (error instanceof DeferredTask) return this.scan(request, query)
      if (!(error instanceof HttpError)) throw error
    }
    return this.#wait(request, async (signal) => {
      await this.#dependencies.topic.catchUp(signal)
      try {
        return query(this.#dependencies.state, deferAll)
      } catch (error) {
        if (error instanceof DeferredTask) return this.#runPaced(query, signal)
        throw error
      }
    })
  }

  /**
   * Like `read`, for a query that may be slow. Scans run one at a time through the pacer, so that
   * quick lookups do not wait behind them.
   */
  scan<T>(request: RawRequest, query: Query<T>): Promise<T> {
    return this.#wait(request, (signal) => this.#runPaced(query, signal)).catch((error) => {
      if (!(error instanceof HttpError) || error.statusCode === 429) throw error
      return this.readLatest(request, query)
    })
  }

  /** Observes every write that any instance has acknowledged. */
  readLatest<T>(request: RawRequest, query: Query<T>): Promise<T> {
    return this.#wait(request, async (signal) => {
      await this.#dependencies.topic.catchUp(signal)
      return this.#runPaced(query, signal)
    })
  }

  /**
   * Resolves when the command is committed and visible on this instance. It waits for a leader, but
   * repeats a command whose outcome is unknown only if it is idempotent.
   */
  write<T>(
    request: RawRequest,
    command: Query<Decision<T>>,
    { isIdempotent = false } = {},
  ): Promise<T> {
    return this.#wait(request, async (signal) => {
      for (;;) {
        try {
          return await this.#writeOnLeader(request, command, signal)
        } catch (cause) {
          const error = asStoreError(cause)
          if (!(error instanceof HttpError) || forwardedHeader in request.headers) throw error
          const mayRetry = isIdempotent
            ? error.statusCode >= 500
            : error.errorCode === unknownLeaderCode
          if (mayRetry) await sleep(this.#context.clock, retryBackoffMs, signal)
          if (!mayRetry || signal.aborted) throw error
        }
      }
    })
  }

  #runPaced<T>(query: Query<T>, signal: AbortSignal): Promise<T> {
    const { state, sandbox } = this.#dependencies
    return withAnalysis(sandbox, signal, (analyze) =>
      this.#pacer.run(() => {
        if (signal.aborted) throw errors.overloaded('Too many complex schemas are being processed')
        return query(state, analyze)
      }),
    )
  }

  async #writeOnLeader<T>(
    request: RawRequest,
    command: Query<Decision<T>>,
    deadline: AbortSignal,
  ): Promise<T> {
    const { state, codec, shares, topic, writer, election, sandbox } = this.#dependencies
    const { leader } = election
    if (leader === undefined) throw errors.unknownLeader('No leader is elected')
    if (leader.isLocal) {
      return withAnalysis(sandbox, deadline, (analyze) =>
        writer.write(() => {
          const { changes, result } = command(state, analyze)
          return { records: shares.encode(changes, request.caller.principal), result }
        }, deadline),
      )
    }
    if (forwardedHeader in request.headers) {
      throw errors.unknownLeader(
        'The request was forwarded to a follower; check host.name of each instance',
      )
    }
    // Any user with READ on the election's group can become leader. Credentials are therefore
    // forwarded only to a leader that has proved its WRITE permission, by writing its URL to the
    // topic.
    if ('authorization' in request.caller.headers && !codec.leaderUrls.has(leader.url)) {
      await topic.catchUp(deadline)
      if (!codec.leaderUrls.has(leader.url))
        throw errors.unknownLeader(`The leader ${leader.url} has not written to the store`)
    }
    const result = await forward(leader.url, request, {
      send: this.#context.anonymousFetch,
      timeoutMs: this.#context.config['kafkastore.timeout.ms'],
      signal: AbortSignal.any([deadline, leader.signal]),
    })
    await topic.catchUp(deadline)
    return result as T
  }

  /** Bounds the time and memory of requests that depend on other processes. */
  async #wait<T>(request: RawRequest, operation: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const { clock, config } = this.#context
    const { principal } = request.caller
    const waiting = this.#waitingBytes
    // Requests with a large body get half of the share, so that small ones are still admitted.
    const part = request.rawBody.length > requestOverheadBytes ? 0.5 : 1
    if (waiting.heldBy(principal) >= part * waiting.shareOf(principal)) {
      throw errors.overloaded('Too many requests are waiting for the brokers or the leader')
    }
    const bytes = request.rawBody.length + requestOverheadBytes
    const timeoutMs = config['kafkastore.timeout.ms']
    const deadline = new AbortController()
    const timer = clock.setTimer(timeoutMs, () =>
      deadline.abort(
        errors.timeout(`Timed out after ${timeoutMs} ms; a write may still take effect`),
      ),
    )
    using _ = waiting.hold(principal, bytes)
    try {
      return await operation(deadline.signal)
    } catch (error) {
      throw asStoreError(error)
    } finally {
      timer.cancel()
    }
  }
}
