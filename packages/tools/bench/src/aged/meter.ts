import { setTimeout as sleep } from 'node:timers/promises'
import { abortable } from '@naru/async'
import { Failure, messageOf } from '@naru/cli-kit'
import { type BrokerView, NaruError } from '@naru/client'
import { type BrokerProcess, cpuOf, findBrokerProcesses } from '../broker-processes.ts'
import { timeoutFailure } from '../load.ts'
import { cpuSeconds, residentMb } from '../process-usage.ts'
import { formatRow, type Outcome, type Row } from './report.ts'
import { isDisconnect } from './request-connection.ts'
import type { UnrelatedClient } from './unrelated-client/index.ts'

export interface MeterOptions extends Pick<Row, 'cluster' | 'size'> {
  /** The limit of each operation, in milliseconds. */
  readonly timeout: number
  readonly signal: AbortSignal
}

const sampleIntervalMs = 250

/** Runs operations, and records what each costs the brokers and the unrelated client. */
export class Meter {
  readonly rows: Row[] = []
  readonly #options: MeterOptions
  readonly #client: UnrelatedClient
  #processes: readonly BrokerProcess[] = []

  constructor(client: UnrelatedClient, options: MeterOptions) {
    this.#client = client
    this.#options = options
  }

  /** Measures the local processes of `brokers` from now on. Each must keep running. */
  async watch(brokers: readonly BrokerView[]): Promise<void> {
    const added = await findBrokerProcesses(brokers, undefined)
    this.#processes = [...this.#processes, ...added].sort((a, b) => a.nodeId - b.nodeId)
  }

  /** Must be called in the tick in which a broker is killed. */
  keepWatching(nodeIds: readonly number[]): void {
    this.#processes = this.#processes.filter(({ nodeId }) => nodeIds.includes(nodeId))
  }

  /** The CPU seconds of a broker since its start. */
  async cpuOf(broker: number): Promise<number> {
    const [seconds = Number.NaN] = await cpuOf(
      this.#processes.filter(({ nodeId }) => nodeId === broker),
    )
    return seconds
  }

  /** Writes to stderr even if that is no terminal, because a run can take many minutes. */
  progress(text: string): void {
    process.stderr.write(`${this.#options.cluster} ${this.#options.size}: ${text}\n`)
  }

  /** Adds a row. An error response or a closed connection becomes its rejection. */
  async measure(
    phase: Row['phase'],
    operation: string,
    action: () => Promise<Outcome> | Promise<void>,
  ): Promise<Row> {
    const { cluster, size } = this.#options
    const peaksMb = new Map<number, number>()
    const measurement = async (): Promise<Row> => {
      await this.#client.takeWaits()
      const before = await this.#usage(peaksMb)
      const startMs = performance.now()
      const startCpu = process.cpuUsage()
      const outcome = (await action().catch(rejectionOf)) ?? {}
      const seconds = (performance.now() - startMs) / 1000
      const { user, system } = process.cpuUsage(startCpu)
      const clientCpuS = (user + system) / 1e6
      const brokers = [...(await this.#usage(peaksMb))].map(([pid, cpuS]) => {
        return { cpuS: cpuS - (before.get(pid) ?? 0), residentMb: peaksMb.get(pid) as number }
      })
      const waits = await this.#client.takeWaits()
      return { ...outcome, cluster, size, phase, operation, seconds, waits, clientCpuS, brokers }
    }
    const row = await this.supervise(operation, measurement(), peaksMb)
    this.rows.push(row)
    this.progress(formatRow(row))
    return row
  }

  /** Settles like `work`, but rejects on a timeout, an interrupt, or the exit of a broker. */
  async supervise<T>(
    operation: string,
    work: Promise<T>,
    peaksMb = new Map<number, number>(),
  ): Promise<T> {
    const { timeout, signal } = this.#options
    const deadlineMs = performance.now() + timeout
    const done = new AbortController()
    const sample = async (): Promise<never> => {
      while (performance.now() < deadlineMs) {
        await sleep(sampleIntervalMs, undefined, { signal: done.signal })
        await this.#usage(peaksMb)
      }
      throw timeoutFailure(`The operation ${operation} has not ended in ${timeout / 1000} s`)
    }
    try {
      return await abortable(Promise.race([work, sample(), this.#client.failed]), signal)
    } finally {
      done.abort()
    }
  }

  /** Returns the CPU seconds by PID, and raises `peaksMb` to the current memory. */
  async #usage(peaksMb: Map<number, number>): Promise<Map<number, number>> {
    const usage = new Map<number, number>()
    for (const broker of this.#processes) {
      const { nodeId, pid } = broker
      try {
        peaksMb.set(pid, Math.max(await residentMb(pid), peaksMb.get(pid) ?? 0))
        usage.set(pid, await cpuSeconds(pid))
      } catch (cause) {
        if (!this.#processes.includes(broker)) continue
        throw new Failure('BROKER_EXITED', `Broker ${nodeId} has exited`, { cause })
      }
    }
    return usage
  }
}

function rejectionOf(error: unknown): Outcome {
  const isErrorResponse = NaruError.is(error) && error.code === 'NARU_BROKER'
  if (isErrorResponse || isDisconnect(error)) return { rejection: messageOf(error) }
  throw error
}
