import { sleep } from '@naru/base'
import { NaruError } from '@naru/client'
import { isError, kafkaErrors } from '@naru/model'
import { type CompactedTopic, type FencedWriter, HttpError } from '@naru/service-kit'
import type { RegistryContext } from '../config.ts'
import { errors, unknownLeaderCode } from '../core/errors.ts'
import type { Decision } from '../core/model.ts'
import type { RecordCodec } from '../core/record-codec.ts'
import type { RegistryState } from '../core/state.ts'
import type { Election } from './election.ts'
import { forward, forwardedHeader, type RawRequest } from './forward.ts'

interface Dependencies {
  readonly state: RegistryState
  readonly codec: RecordCodec
  readonly topic: Pick<CompactedTopic, 'catchUp'>
  readonly writer: Pick<FencedWriter, 'write'>
  readonly election: Pick<Election, 'leader'>
}

type Context = Pick<RegistryContext, 'clock' | 'config'>
type Query<T> = (state: RegistryState) => T

const slowQueryMs = 20
const retryBackoffMs = 50
const requestOverheadBytes = 16_384

/** Runs queries on this instance and commands on the leader. */
export class Registry {
  readonly #context: Context
  readonly #dependencies: Dependencies
  /** A waiting request stays in memory even if its client disconnects. */
  #waitingBytes = 0
  #yielding: Promise<void> | undefined

  constructor(context: Context, dependencies: Dependencies) {
    this.#context = context
    this.#dependencies = dependencies
  }

  /** Reads from memory. A rejection may be due to lag, so it is confirmed after catching up. */
  read<T>(request: RawRequest, query: Query<T>): T | Promise<T> {
    if (this.#yielding !== undefined) return this.readLatest(request, query)
    try {
      return this.#run(query)
    } catch (error) {
      if (!(error instanceof HttpError)) throw error
      return this.readLatest(request, query)
    }
  }

  /** Observes every write that any instance has acknowledged. */
  readLatest<T>(request: RawRequest, query: Query<T>): Promise<T> {
    return this.#wait(request, async (signal) => {
      await this.#dependencies.topic.catchUp(signal)
      while (this.#yielding !== undefined) {
        await this.#yielding
        if (signal.aborted) throw errors.overloaded('Too many complex schemas are being processed')
      }
      return this.#run(query)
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

  /** After a slow query the others wait, so that a burst of them cannot starve heartbeats. */
  #run<T>(query: Query<T>): T {
    const { clock } = this.#context
    const startedAt = clock.monotonic()
    try {
      return query(this.#dependencies.state)
    } finally {
      if (clock.monotonic() - startedAt > slowQueryMs) {
        this.#yielding = sleep(clock, 1).then(() => {
          this.#yielding = undefined
        })
      }
    }
  }

  async #writeOnLeader<T>(
    request: RawRequest,
    command: Query<Decision<T>>,
    deadline: AbortSignal,
  ): Promise<T> {
    const { state, codec, topic, writer, election } = this.#dependencies
    const { leader } = election
    if (leader === undefined) throw errors.unknownLeader('No leader is elected')
    if (leader.isLocal) {
      return writer.write(() => {
        const { changes, result } = command(state)
        return { records: changes.flatMap((change) => codec.encode(change)), result }
      }, deadline)
    }
    if (forwardedHeader in request.headers) {
      throw errors.unknownLeader(
        'The request was forwarded to a follower; check host.name of each instance',
      )
    }
    const result = await forward(leader.url, request, AbortSignal.any([deadline, leader.signal]))
    await topic.catchUp(deadline)
    return result as T
  }

  /** Bounds the time and memory of requests that depend on other processes. */
  async #wait<T>(request: RawRequest, operation: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const { clock, config } = this.#context
    if (this.#waitingBytes >= config['max.buffered.bytes']) {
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
    this.#waitingBytes += bytes
    try {
      return await operation(deadline.signal)
    } catch (error) {
      throw asStoreError(error)
    } finally {
      this.#waitingBytes -= bytes
      timer.cancel()
    }
  }
}

function asStoreError(error: unknown): unknown {
  if (!NaruError.is(error)) return error
  const create = isError(error.kafka, kafkaErrors.MESSAGE_TOO_LARGE)
    ? errors.tooLarge
    : errors.store
  return create(error.message)
}
