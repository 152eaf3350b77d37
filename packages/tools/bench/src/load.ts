import { createHistogram } from 'node:perf_hooks'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Address } from '@naru/base'
import { exitCodes, Failure } from '@naru/cli-kit'
import type { BenchStats } from './bench-stats.ts'
import { type BrokerProcess, cpuOf } from './broker-processes.ts'
import { PreparedConnection } from './prepared-connection.ts'
import { residentMb } from './process-usage.ts'

/** Generates load on one connection. */
export interface LoadWorker {
  start(): void
  /** Resolves when the slow initial requests have completed. */
  readonly warmedUp?: Promise<void>
  /** Stops sending. Resolves when all in-flight requests have completed. */
  finish?(): Promise<void>
}

export interface MeasureOptions {
  /** Milliseconds. */
  readonly warmUp: number
  readonly duration: number
  /** The measurement ends early after this many megabytes. */
  readonly megabytes?: number
  /** Timeout for outstanding responses, in milliseconds. */
  readonly timeout: number
  /** Runs after the last response. Its time, and the brokers' CPU time during it, are measured. */
  readonly drain?: () => Promise<void>
}

/** Owns the workers and connections of a benchmark and counts the data they transfer. */
export class Load implements Disposable {
  /** Microseconds. */
  readonly #latencies = createHistogram()
  readonly #workers: LoadWorker[] = []
  readonly #connections: PreparedConnection[] = []
  readonly #failed = Promise.withResolvers<never>()
  readonly #signal: AbortSignal
  readonly #stop = () => this.fail(interrupted())
  #records = 0
  #bytes = 0
  #maxBytes = Number.POSITIVE_INFINITY
  #reached = Promise.withResolvers<void>()

  constructor(signal: AbortSignal) {
    this.#signal = signal
    this.#failed.promise.catch(() => {})
    signal.addEventListener('abort', this.#stop)
    if (signal.aborted) this.#stop()
  }

  /** Opens a connection that is closed on disposal. */
  async connect(address: Address, timeoutMs: number): Promise<PreparedConnection> {
    const connection = await PreparedConnection.open(address, timeoutMs)
    this.#connections.push(connection)
    return connection
  }

  add(worker: LoadWorker): void {
    this.#workers.push(worker)
  }

  /** Rejects all pending operations on this load. */
  fail = (error: unknown): void => {
    this.#failed.reject(error)
  }

  recordLatency(ms: number): void {
    // The histogram accepts only positive integers.
    this.#latencies.record(Math.max(1, Math.round(ms * 1000)))
  }

  count(records: number, bytes: number): void {
    this.#records += records
    this.#bytes += bytes
    if (this.#bytes >= this.#maxBytes) this.#reached.resolve()
  }

  start(): void {
    for (const worker of this.#workers) worker.start()
  }

  /** Resolves after another `bytes` have been transferred. */
  waitForBytes(bytes: number): Promise<unknown> {
    return Promise.race([this.#resetCounters(bytes), this.#failed.promise])
  }

  async measure(options: MeasureOptions, processes: readonly BrokerProcess[]): Promise<BenchStats> {
    const { warmUp, duration, megabytes = Number.POSITIVE_INFINITY, timeout, drain } = options
    this.start()
    await this.#completesWithin(warmUp, this.#resetCounters(megabytes * 1e6))
    await this.#waitForWarmUp(timeout)
    const cpuBefore = await cpuOf(processes)
    this.#latencies.reset()
    const before = { ms: performance.now(), clientCpu: process.cpuUsage() }
    await this.#completesWithin(duration, this.#resetCounters(megabytes * 1e6))
    if (drain !== undefined) {
      await this.#finish(timeout)
      await drain()
    }
    const seconds = (performance.now() - before.ms) / 1000
    const [records, gigabytes] = [this.#records, this.#bytes / 1e9]
    const clientCpu = process.cpuUsage(before.clientCpu)
    const cpu = (await cpuOf(processes)).map((total, index) => total - (cpuBefore[index] as number))
    if (drain === undefined) await this.#finish(timeout)
    if (records === 0) throw timeoutFailure(`No response received within ${duration} ms`)
    const resident = await Promise.all(processes.map(({ pid }) => residentMb(pid)))
    return {
      bytesPerS: (gigabytes * 1e9) / seconds,
      recordsPerS: records / seconds,
      latency: this.#latency(),
      brokers: processes.map(({ nodeId }, index) => {
        const cpuPerGb = (cpu[index] as number) / gigabytes
        return { nodeId, cpuPerGb, residentMb: resident[index] as number }
      }),
      clientCpuPerGb: (clientCpu.user + clientCpu.system) / 1e6 / gigabytes,
    }
  }

  [Symbol.dispose](): void {
    this.#signal.removeEventListener('abort', this.#stop)
    for (const worker of this.#workers) void worker.finish?.()
    for (const connection of this.#connections) connection.close()
  }

  async #finish(timeoutMs: number): Promise<void> {
    const finished = Promise.all(this.#workers.map((worker) => worker.finish?.()))
    if (!(await this.#completesWithin(timeoutMs, finished))) {
      throw timeoutFailure(`In-flight requests did not complete within ${timeoutMs} ms`)
    }
  }

  /**
   * Waits as long as responses keep arriving: Kafka needs about 30 s for the first writes to 10,000
   * partitions.
   */
  async #waitForWarmUp(idleTimeoutMs: number): Promise<void> {
    const warm = Promise.all(this.#workers.map((worker) => worker.warmedUp))
    for (let before = this.#records; !(await this.#completesWithin(idleTimeoutMs, warm));) {
      if (this.#records === before)
        throw timeoutFailure(`No response received within ${idleTimeoutMs} ms`)
      before = this.#records
    }
  }

  /** Resets the counters. Resolves when `maxBytes` is reached. */
  #resetCounters(maxBytes: number): Promise<void> {
    this.#records = 0
    this.#bytes = 0
    this.#maxBytes = maxBytes
    this.#reached = Promise.withResolvers()
    return this.#reached.promise
  }

  /** Resolves to false on timeout. Rejects if the load fails. */
  async #completesWithin(ms: number, promise: Promise<unknown>): Promise<boolean> {
    const cancellation = new AbortController()
    const { signal } = cancellation
    const timer = sleep(ms, false, { signal })
    timer.catch(() => {})
    try {
      return await Promise.race([promise.then(() => true), timer, this.#failed.promise])
    } finally {
      cancellation.abort()
    }
  }

  #latency(): BenchStats['latency'] {
    const at = (percentile: number) => this.#latencies.percentile(percentile)
    return { p50: at(50), p90: at(90), p99: at(99), p999: at(99.9), max: this.#latencies.max }
  }
}

export function timeoutFailure(message: string): Failure {
  return new Failure('REQUEST_TIMEOUT', message, { exitCode: exitCodes.timedOut })
}

export function interrupted(): Failure {
  return new Failure('INTERRUPTED', 'The benchmark was interrupted', {
    exitCode: exitCodes.interrupted,
    hint: 'Its temporary topics have been deleted',
  })
}
