/**
 * The main thread's handle on a worker thread. SQL can be arbitrarily expensive, so it runs on such
 * threads, as jobs (jobs.ts). A watchdog interrupts a job that exceeds its CPU or memory limit. A
 * persistent query that only delays its neighbors is evicted. If a thread is terminated, its other
 * jobs fail with `ThreadLostError` and may be retried.
 */
import { once } from 'node:events'
import { isDeepStrictEqual } from 'node:util'
import { Worker } from 'node:worker_threads'
import { sleep } from '@naru/base'
import type { Catalog } from '../../catalog/catalog.ts'
import type { SqlConfig, SqlContext } from '../config.ts'
import { Activity } from './activity.ts'
import { type CallOptions, Channel, type Dispatch } from './channel.ts'
import {
  CloneError,
  EvictionError,
  QueryLimitError,
  type RemoteError,
  ThreadLostError,
} from './errors.ts'
import { probeOf } from './probe.ts'
import { type Limits, memoryReason, Watchdog } from './watchdog.ts'
import { type DataOf, type InputOf, type JobName, type ResultOf, workerUrl } from './worker.ts'

export interface ThreadOptions {
  readonly context: Pick<SqlContext, 'config' | 'clock' | 'logger'>
  /** The counters of the processing log. */
  readonly counters: SharedArrayBuffer
  /** Serves the calls of the thread. */
  readonly dispatch: Dispatch
  /** Whether a persistent query that holds up the others can move to another thread. */
  readonly evicts: boolean
}

export interface JobOptions<Data> extends CallOptions<Data> {
  /** The catalog against which the job was authorized. */
  readonly catalog?: Catalog | undefined
}

interface Job {
  readonly name: JobName
  /** Set when the watchdog has interrupted the job. Without a reason, it is evicted. */
  verdict?: { readonly reason: string | undefined }
}

const idleTimeoutMs = 30_000
const closeTimeoutMs = 5000
const memoryIntervalMs = 1000
/** Far above the watchdog's limit, because one large allocation beyond it aborts the process. */
const minHeapLimitMiB = 4096

const isApplication = ({ name }: Job) => name === 'runPersistent' || name === 'queryTopology'

/** A worker thread that runs jobs under a watchdog. It ends when it has been idle for a while. */
export class QueryThread {
  /** Resolves when the thread has ended, and no longer holds any state directory. */
  readonly closed: Promise<void>
  readonly #options: ThreadOptions
  readonly #limits: Limits
  readonly #activity = new Activity()
  readonly #worker: Worker
  readonly #channel: Channel
  readonly #watchdog: Watchdog
  readonly #jobs = new Map<number, Job>()
  readonly #ending = new AbortController()
  /** The config as the thread has it. */
  #config: SqlConfig
  #isClosing = false
  #catalog: Catalog | undefined
  #idleSince = 0
  /** The number of queries that have ever run here, and so may have left memory behind. */
  #tenantCount = 0

  constructor(options: ThreadOptions) {
    const { config, clock, logger } = options.context
    this.#options = options
    this.#config = { ...config }
    this.#limits = {
      cpuMs: config['ksql.query.max.step.cpu.ms'],
      memoryBytes: config['ksql.query.max.memory.bytes'],
    }
    const heapLimitMiB = Math.max(minHeapLimitMiB, (4 * this.#limits.memoryBytes) / 2 ** 20)
    const worker = new Worker(new URL(workerUrl), {
      workerData: {
        workerUrl,
        config,
        activity: this.#activity.buffer,
        counters: options.counters,
      },
      resourceLimits: { maxOldGenerationSizeMb: heapLimitMiB },
    })
    this.#worker = worker
    this.#channel = new Channel(worker, options.dispatch)
    worker.on('error', (err) => {
      logger.error('query-thread-failed', { err })
      this.#terminate(new ThreadLostError('it has failed', false))
    })
    worker.on('exit', () => this.#terminate(new ThreadLostError('it has exited', false)))
    this.#watchdog = new Watchdog(probeOf(worker, this.#activity), this.#limits, {
      isEvictable: (id) => this.#isEvictable(id) && this.applicationCount > 1,
      interrupt: (id, reason) => this.#interrupt(id, reason),
      isInterrupted: (id) => this.#jobs.get(id)?.verdict !== undefined,
      terminate: () => this.#terminate(new ThreadLostError('another query blocked it', true)),
    })
    this.closed = this.#awaitEnd()
    void this.#watchdog.run(clock, this.#ending.signal)
    void this.#supervise()
  }

  /** Whether the thread takes new jobs. */
  get isOpen(): boolean {
    return !this.#isClosing
  }

  get isStalled(): boolean {
    return this.#watchdog.isStalled
  }

  get jobCount(): number {
    return this.#jobs.size
  }

  /** The number of jobs that are Streams applications. */
  get applicationCount(): number {
    return this.#jobs.values().filter(isApplication).toArray().length
  }

  /**
   * Rejects with the job's own error, or with `QueryLimitError`, `EvictionError` or
   * `ThreadLostError`. Jobs start in the order of the calls.
   */
  async run<Name extends JobName>(
    name: Name,
    input: InputOf<Name>,
    options: JobOptions<DataOf<Name>> = {},
  ): Promise<ResultOf<Name>> {
    const { catalog } = options
    const change = catalog === undefined || catalog === this.#catalog ? undefined : catalog
    this.#catalog = catalog ?? this.#catalog
    const request = { input, catalog: change, version: catalog?.version }
    const { id, result } = this.#channel.call(name, request, options)
    const job: Job = { name }
    this.#jobs.set(id, job)
    this.#watchdog.samples.set(id, 0)
    if (this.#isTenant(job)) this.#tenantCount++
    try {
      const value = await result
      if (job.verdict === undefined) return value as ResultOf<Name>
      throw new Error('The job has ended early')
    } catch (error) {
      // The request was not delivered, so the next one must send the catalog again.
      if (error instanceof CloneError) this.#catalog = undefined
      throw job.verdict === undefined ? error : errorOf(job.verdict, error as RemoteError)
    } finally {
      this.#jobs.delete(id)
      this.#watchdog.samples.delete(id)
      this.#idleSince = this.#options.context.clock.monotonic()
    }
  }

  /** Lets the thread send what it has for the processing log, and ends it. */
  async close(): Promise<void> {
    if (!this.#isClosing) {
      this.#isClosing = true
      const { clock } = this.#options.context
      const timeout = sleep(clock, closeTimeoutMs, this.#ending.signal)
      await Promise.race([this.run('close', undefined).catch(() => {}), timeout])
      this.#terminate(new ThreadLostError('it was closed', false))
    }
    await this.closed
  }

  /**
   * Whether the job is a *tenant*, which gets a memory allowance of its own. Lookups on the thread
   * of a persistent query use the allowance of that query.
   */
  #isTenant(job: Job): boolean {
    if (['close', 'measureMemory', 'renewSecrets'].includes(job.name)) return false
    return isApplication(job) || !this.#jobs.values().some(({ name }) => name === 'runPersistent')
  }

  #isEvictable(id: number): boolean {
    return this.#options.evicts && this.#jobs.get(id)?.name === 'runPersistent'
  }

  #interrupt(id: number, reason: string | undefined): void {
    const job = this.#jobs.get(id)
    if (job !== undefined) job.verdict = { reason }
    this.#activity.interrupt(id)
    this.#channel.cancel(id)
  }

  #terminate(reason: ThreadLostError): void {
    this.#isClosing = true
    this.#ending.abort(reason)
  }

  async #awaitEnd(): Promise<void> {
    const { signal } = this.#ending
    await once(signal, 'abort')
    // Termination waits for a native call to return. Giving up on the wait is safe, because no
    // JavaScript runs after that call.
    const timeout = sleep(this.#options.context.clock, closeTimeoutMs)
    await Promise.race([this.#worker.terminate(), timeout])
    this.#channel.close(signal.reason)
  }

  async #supervise(): Promise<void> {
    const { clock } = this.#options.context
    for (;;) {
      await sleep(clock, memoryIntervalMs, this.#ending.signal)
      if (this.#isClosing) return
      const isIdle = this.#jobs.size === 0 && clock.monotonic() - this.#idleSince >= idleTimeoutMs
      if (isIdle) return this.close()
      // These fail if the thread ends meanwhile.
      void this.#renewSecrets().catch(() => {})
      await this.#checkMemory().catch(() => {})
    }
  }

  async #renewSecrets(): Promise<void> {
    const { config } = this.#options.context
    if (isDeepStrictEqual(config, this.#config)) return
    this.#config = { ...config }
    await this.run('renewSecrets', config)
  }

  /**
   * Ends a thread whose memory has grown gradually, which the watchdog does not see. A heap does
   * not show which query owns the memory, so a query is blamed only if it has had the thread to
   * itself. Otherwise the busiest query is evicted, if it can be, to separate the suspects.
   */
  async #checkMemory(): Promise<void> {
    const tenants = () => [...this.#jobs].filter(([, job]) => this.#isTenant(job))
    const isExcessive = (bytes: number) =>
      bytes > this.#limits.memoryBytes * Math.max(1, tenants().length)
    if (!isExcessive(await probeOf(this.#worker, this.#activity).memoryBytes())) return
    if (!isExcessive(await this.run('measureMemory', undefined))) return
    const { samples } = this.#watchdog
    const [busiest] = tenants().sort(([a], [b]) => (samples.get(b) ?? 0) - (samples.get(a) ?? 0))
    const [id = 0] = busiest ?? []
    if (this.#tenantCount === 1) this.#interrupt(id, memoryReason(this.#limits))
    else if (this.#isEvictable(id)) this.#interrupt(id, undefined)
    const hasCulprit = this.#jobs.get(id)?.verdict !== undefined
    this.#terminate(new ThreadLostError('its queries took too much memory', hasCulprit))
  }
}

function errorOf({ reason }: NonNullable<Job['verdict']>, cause: RemoteError): Error {
  if (reason === undefined) return new EvictionError('The query held up the others of its thread')
  return new QueryLimitError(reason, cause.record)
}
