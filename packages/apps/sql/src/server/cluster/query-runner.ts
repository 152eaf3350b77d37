import { isDeepStrictEqual } from 'node:util'
import { Backoff } from '@naru/async'
import { isAssertionFailure, sleep } from '@naru/base'
import { HttpError } from '@naru/service-kit'
import type { PersistentQuery } from '../../catalog/catalog.ts'
import type { Upstream } from '../../catalog/upstream.ts'
import { statementsAfter } from '../../engine/resume.ts'
import type { SqlContext } from '../config.ts'
import type { ProcessingLog } from '../processing-log.ts'
import {
  EvictionError,
  QueryLimitError,
  type RemoteError,
  ThreadLostError,
} from '../threads/errors.ts'
import type { QueryThread } from '../threads/query-thread.ts'
import type { ThreadGroup, ThreadPool } from '../threads/thread-pool.ts'
import type { Applications } from './applications.ts'
import type { QueryStatus } from './hosted-queries.ts'
import { pauseStateOf } from './pause-gate.ts'

export interface RunnerDependencies {
  readonly context: SqlContext
  readonly applications: Applications
  readonly threads: ThreadPool
  readonly processingLog: ProcessingLog
  /** Returns the secret that all servers share. */
  secret(): string | undefined
  /** Applies every command that any server has acknowledged. */
  catchUp(signal: AbortSignal): Promise<void>
}

const restartBackoff = { initialMs: 1000, maxMs: 60_000 }
const maxErrors = 10
const startTimeoutMs = 30_000
const startPollMs = 20
const progressTimeoutMs = 2000

/**
 * Runs this server's share of a persistent query on a thread, and restarts it after a failure,
 * unless it has stopped at a record, exceeded a limit or failed an assertion.
 */
export class QueryRunner {
  readonly applicationId: string
  /** The latest failures. */
  readonly errors: { errorMessage: string; timestamp: number }[] = []
  /** As the thread last reported them. */
  tasks: QueryStatus['tasks'] = []
  /** The progress of `tasks`. Undefined while the query is not running on this server. */
  localProgress: QueryStatus['progress']
  #query: PersistentQuery
  #upstream: Upstream = []
  #group: ThreadGroup = 'persistent'
  #thread: QueryThread | undefined
  /** Whether the tasks are assigned, or being reassigned. */
  #isServing = false
  #hasFailed = false
  #isHalted = false
  #quotesRecord = false
  #stall: string | undefined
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
    if (this.#hasFailed || this.#stall !== undefined) return 'ERROR'
    return this.#query.isPaused ? 'PAUSED' : 'RUNNING'
  }

  /** Whether the query has failed, and will not restart by itself. */
  get isHalted(): boolean {
    return this.#isHalted
  }

  /** `errors`, for a caller who may not read the query's sources. */
  get publicErrors(): QueryRunner['errors'] {
    if (!this.#quotesRecord) return this.errors
    const errorMessage = `A record could not be processed\nHint: EXPLAIN ${this.#query.id} shows the reason, and how to continue, to those who may read its sources`
    return this.errors.map(({ timestamp }) => ({ errorMessage, timestamp }))
  }

  /** The thread that has the query's stores, if they can be read. */
  get thread(): QueryThread | undefined {
    return this.#isServing ? this.#thread : undefined
  }

  /** Takes a later version of the same definition, which may be paused or resumed. */
  update(query: PersistentQuery): void {
    const pause = pauseStateOf(query)
    const isChanged = !isDeepStrictEqual(pause, pauseStateOf(this.#query))
    this.#query = query
    if (!isChanged) return
    // If the thread has ended, the error can be ignored: the next thread starts from `query`.
    this.#thread?.run('setPaused', { applicationId: this.applicationId, pause }).catch(() => {})
  }

  /** Updates the queries that write this query's input. See `Upstream` in catalog/upstream.ts. */
  setUpstream(upstream: Upstream): void {
    if (JSON.stringify(upstream) === JSON.stringify(this.#upstream)) return
    this.#upstream = upstream
    this.#thread
      ?.run('setUpstream', { applicationId: this.applicationId, upstream })
      .catch(() => {})
  }

  /** The progress on all servers. If the thread is busy or lost, `missingTasks` shows the gap. */
  async progress(): Promise<QueryStatus['progress']> {
    if (!this.localProgress?.missingTasks) return this.localProgress
    const { applicationId } = this
    const gathered = await Promise.race([
      this.#thread?.run('gatherProgress', { applicationId }).catch(() => undefined),
      sleep(this.#dependencies.context.clock, progressTimeoutMs).then(() => undefined),
    ])
    return gathered ?? this.localProgress
  }

  /** Waits for a query that is starting. */
  async started(signal: AbortSignal): Promise<QueryThread> {
    const { clock } = this.#dependencies.context
    const deadline = clock.monotonic() + startTimeoutMs
    while (this.thread === undefined) {
      if (
        this.#hasFailed ||
        this.#stopping.signal.aborted ||
        signal.aborted ||
        clock.monotonic() > deadline
      ) {
        const reason = this.#hasFailed
          ? `has failed: ${this.publicErrors.at(-1)?.errorMessage}`
          : 'is not running'
        throw new HttpError(50300, `Query ${this.#query.id} ${reason}`)
      }
      await sleep(clock, startPollMs, signal)
    }
    return this.thread
  }

  async stop(): Promise<void> {
    this.#stopping.abort()
    await this.#stopped
  }

  async #run(predecessor: Promise<void> | undefined): Promise<void> {
    const { context, applications } = this.#dependencies
    const { clock, logger } = context
    const { signal } = this.#stopping
    await predecessor
    const backoff = new Backoff(clock, restartBackoff)
    while (!signal.aborted && !this.#isHalted) {
      const startedAt = clock.monotonic()
      try {
        return await this.#runOnce()
      } catch (err) {
        const isMoved = err instanceof EvictionError
        const isBystander = err instanceof ThreadLostError && err.hasCulprit
        if (isMoved) this.#group = 'slow'
        if (isMoved || isBystander) logger.warn('query-moved', { queryId: this.#query.id, err })
        else this.#fail(err)
        const mayHaveLostThread =
          isMoved || err instanceof ThreadLostError || err instanceof QueryLimitError
        if (mayHaveLostThread) await applications.leave(this.applicationId)
        if (isMoved || isBystander || this.#isHalted) continue
      }
      if (clock.monotonic() - startedAt > restartBackoff.maxMs) backoff.reset()
      await backoff.wait(signal)
    }
  }

  async #runOnce(): Promise<void> {
    const { applications, threads, secret } = this.#dependencies
    const { applicationId } = this
    const clientId = applications.clientIdOf(applicationId)
    const application = { applicationId, clientId, secret: secret() }
    let isProtected = false
    const onData = async ({ state, tasks, progress, stall, needsCatchUp }: QueryStatus) => {
      this.tasks = tasks
      this.localProgress = progress
      if (stall !== undefined && stall !== this.#stall) this.#addError(stall)
      this.#stall = stall
      if (state === 'running') this.#hasFailed = false
      if (state === 'running' || state === 'restoring') {
        this.#isServing = true
        if (!isProtected) void applications.protect(applicationId, this.#stopping.signal)
        isProtected = true
      }
      if (needsCatchUp) await this.#catchUp()
    }
    this.#thread = threads.select(this.#group)
    try {
      const options = { signal: this.#stopping.signal, onData }
      const launch = { query: this.#query, application, upstream: this.#upstream }
      await this.#thread.run('runPersistent', launch, options)
    } finally {
      this.#thread = undefined
      this.#isServing = false
      this.#stall = undefined
      this.tasks = []
      this.localProgress = undefined
    }
  }

  /** Retries, because a rejection would end the query without an error. */
  async #catchUp(): Promise<void> {
    const { context, catchUp } = this.#dependencies
    const { signal } = this.#stopping
    const backoff = new Backoff(context.clock, restartBackoff)
    while (!signal.aborted) {
      try {
        return await catchUp(signal)
      } catch (err) {
        if (!signal.aborted) this.#fail(err)
      }
      await backoff.wait(signal)
    }
  }

  #addError(errorMessage: string): void {
    this.errors.push({ errorMessage, timestamp: this.#dependencies.context.clock.now() })
    if (this.errors.length > maxErrors) this.errors.shift()
  }

  #fail(err: unknown): void {
    const { context, processingLog } = this.#dependencies
    const { message, record, remedy } = err as RemoteError
    const { id: queryId } = this.#query
    context.logger.error('query-failed', { queryId, err })
    this.#hasFailed = true
    // The message can quote a record, whose lines must not pass for statements.
    const line = message.replace(/\r?\n/g, '\\n').replace(/\.$/, '')
    this.#addError(remedy ? `${line}. ${statementsAfter(queryId, remedy)}` : message)
    this.#quotesRecord ||= record !== undefined || remedy !== undefined
    this.#isHalted =
      record !== undefined || err instanceof QueryLimitError || isAssertionFailure(err)
    if (err instanceof QueryLimitError)
      processingLog.write(queryId, { stage: 'process', message, position: err.record })
  }
}
