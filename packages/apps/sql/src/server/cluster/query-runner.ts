import { Backoff } from '@naru/async'
import { isAssertionFailure, sleep } from '@naru/base'
import { HttpError } from '@naru/service-kit'
import type { KafkaStreams } from '@naru/streams'
import type { PersistentQuery } from '../../catalog/catalog.ts'
import type { CompiledQuery } from '../../engine/compile-query.ts'
import type { QueryProperties, SqlContext } from '../config.ts'
import type { Applications } from './applications.ts'

export interface RunnerDependencies {
  readonly context: SqlContext
  readonly applications: Applications
  compile(query: PersistentQuery): CompiledQuery
}

export interface RunningQuery extends CompiledQuery {
  readonly streams: KafkaStreams
}

const restartBackoff = { initialMs: 1000, maxMs: 60_000 }
const maxErrors = 10
const startTimeoutMs = 30_000
const startPollMs = 20

/** Runs this server's share of a persistent query, and restarts it unless an assertion failed. */
export class QueryRunner {
  readonly applicationId: string
  /** The latest failures. */
  readonly errors: { errorMessage: string; timestamp: number }[] = []
  /** Set while the tasks are assigned, or being reassigned. */
  running: RunningQuery | undefined
  #query: PersistentQuery
  #streams: KafkaStreams | undefined
  #hasFailed = false
  readonly #dependencies: RunnerDependencies
  readonly #stopping = new AbortController()
  readonly #stopped: Promise<void>

  /** @param predecessor Settles when the query that this one replaces has stopped. */
  constructor(
    dependencies: RunnerDependencies,
    query: PersistentQuery,
    applicationId: string,
    predecessor?: Promise<void>,
  ) {
    this.#dependencies = dependencies
    this.#query = query
    this.applicationId = applicationId
    this.#stopped = this.#run(predecessor)
  }

  get query(): PersistentQuery {
    return this.#query
  }

  get state(): 'RUNNING' | 'PAUSED' | 'ERROR' {
    return this.#hasFailed ? 'ERROR' : this.#query.isPaused ? 'PAUSED' : 'RUNNING'
  }

  setPaused(isPaused: boolean): void {
    this.#query = { ...this.#query, isPaused }
    if (isPaused) this.#streams?.pause()
    else this.#streams?.resume()
  }

  /** Waits for a query that is starting. */
  async started(signal: AbortSignal): Promise<RunningQuery> {
    const { clock } = this.#dependencies.context
    const deadline = clock.monotonic() + startTimeoutMs
    while (this.running === undefined) {
      if (
        this.#hasFailed ||
        this.#stopping.signal.aborted ||
        signal.aborted ||
        clock.monotonic() > deadline
      ) {
        const reason = this.#hasFailed
          ? `has failed: ${this.errors.at(-1)?.errorMessage}`
          : 'is not running'
        throw new HttpError(50300, `Query ${this.#query.id} ${reason}`)
      }
      await sleep(clock, startPollMs, signal)
    }
    return this.running
  }

  async stop(): Promise<void> {
    this.#stopping.abort()
    await this.#streams?.close()
    await this.#stopped
  }

  async #run(predecessor: Promise<void> | undefined): Promise<void> {
    const { clock, logger } = this.#dependencies.context
    const { signal } = this.#stopping
    await predecessor
    const backoff = new Backoff(clock, restartBackoff)
    while (!signal.aborted) {
      const startedAt = clock.monotonic()
      let isBroken = false
      try {
        await this.#runOnce()
      } catch (err) {
        logger.error('query-failed', { queryId: this.#query.id, err })
        this.#hasFailed = true
        this.errors.push({ errorMessage: (err as Error).message, timestamp: clock.now() })
        if (this.errors.length > maxErrors) this.errors.shift()
        isBroken = isAssertionFailure(err)
      }
      this.running = undefined
      if (isBroken) return
      if (clock.monotonic() - startedAt > restartBackoff.maxMs) backoff.reset()
      await backoff.wait(signal)
    }
  }

  async #runOnce(): Promise<void> {
    const { applications, compile } = this.#dependencies
    const compiled = compile(this.#query)
    const streams = applications.create(
      this.applicationId,
      compiled,
      this.#query.properties as QueryProperties,
    )
    this.#streams = streams
    this.setPaused(this.#query.isPaused)
    await new Promise<void>((resolve, reject) => {
      streams.on('error', reject).on('state', (state) => {
        if (state === 'closed') resolve()
        if (state === 'running') this.#hasFailed = false
        if (state === 'running' || state === 'restoring') this.running ??= { ...compiled, streams }
      })
      streams.start().catch(reject)
    })
  }
}
