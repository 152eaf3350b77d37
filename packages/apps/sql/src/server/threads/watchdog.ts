/**
 * Watches one thread for a job that does not yield, or that takes too much memory. The limits apply
 * to one turn (activity.ts), and only CPU time counts. Neither a busy machine nor a long backfill
 * therefore trips them. A persistent query that stays within the limits but often blocks its thread
 * is evicted to another thread.
 */
import { type Clock, formatBytes, sleep } from '@naru/base'
import type { Turn } from './activity.ts'

export interface Probe {
  turn(): Turn
  cpuMs(): Promise<number>
  /** Includes garbage. May take as long as the current turn. */
  memoryBytes(): Promise<number>
}

export interface Limits {
  readonly cpuMs: number
  readonly memoryBytes: number
}

/** What the watchdog asks of its thread. */
export interface Supervised {
  /** Whether the job holds up others that must stay responsive, and can go elsewhere. */
  isEvictable(job: number): boolean
  /** Asks the job to end. `reason` completes "because", and is undefined for an eviction. */
  interrupt(job: number, reason: string | undefined): void
  isInterrupted(job: number): boolean
  /** Ends the thread, because the job does not. */
  terminate(): void
}

const sampleIntervalMs = 50
/** The stall time that leads to eviction. Garbage collection or loading a library takes less. */
const evictionMs = 500
/** The share of the time for which a job may hold up its thread in the long run. */
const toleratedStallShare = 0.1
/** The CPU time that an interrupted job has to reach `checkpoint()` (functions/limits.ts). */
const graceMs = 500

interface LongTurn extends Turn {
  startCpuMs?: number
  /** The turn's CPU time at the previous sample. */
  cpuMs: number
  /** The turn's CPU time when its job was first seen to be interrupted. */
  interruptedAtMs?: number
  startBytes?: number
  grownBytes: number
}

export class Watchdog {
  /** How often each job was found running. The thread removes those that end. */
  readonly samples = new Map<number, number>()
  readonly #probe: Probe
  readonly #limits: Limits
  readonly #thread: Supervised
  /** The CPU time of each job's long turns. It drains, so that rare ones do not add up. */
  readonly #stallMs = new Map<number, number>()
  #turn: LongTurn | undefined
  #isMeasuring = false

  constructor(probe: Probe, limits: Limits, thread: Supervised) {
    this.#probe = probe
    this.#limits = limits
    this.#thread = thread
  }

  /** Whether one turn has lasted for several samples. */
  get isStalled(): boolean {
    return this.#turn?.startCpuMs !== undefined
  }

  async run(clock: Clock, signal: AbortSignal): Promise<void> {
    for (;;) {
      await sleep(clock, sampleIntervalMs, signal)
      if (signal.aborted) return
      // A probe fails if the thread has just exited, or the process is out of descriptors.
      await this.#sample().catch(() => {})
    }
  }

  async #sample(): Promise<void> {
    const current = this.#probe.turn()
    const count = this.samples.get(current.job)
    if (count !== undefined) this.samples.set(current.job, count + 1)
    const turn = this.#turn
    if (turn === undefined || !isSame(turn, current)) {
      this.#drainStalls()
      this.#turn = current.job === 0 ? undefined : { ...current, cpuMs: 0, grownBytes: 0 }
      return
    }
    const cpuMs = await this.#probe.cpuMs()
    if (!isSame(turn, this.#probe.turn())) return
    turn.startCpuMs ??= cpuMs
    this.#measureMemory(turn)
    this.#checkTurn(turn, cpuMs - turn.startCpuMs)
  }

  #drainStalls(): void {
    for (const [job, stallMs] of this.#stallMs) {
      const left = stallMs - sampleIntervalMs * toleratedStallShare
      if (left > 0) this.#stallMs.set(job, left)
      else this.#stallMs.delete(job)
    }
  }

  #checkTurn(turn: LongTurn, cpuMs: number): void {
    const { job } = turn
    const stallMs = (this.#stallMs.get(job) ?? 0) + cpuMs - turn.cpuMs
    this.#stallMs.set(job, stallMs)
    turn.cpuMs = cpuMs
    const limits = this.#limits
    const thread = this.#thread
    if (turn.interruptedAtMs !== undefined) {
      if (cpuMs - turn.interruptedAtMs >= graceMs) thread.terminate()
      return
    }
    if (turn.grownBytes > limits.memoryBytes) thread.interrupt(job, memoryReason(limits))
    else if (cpuMs > limits.cpuMs) thread.interrupt(job, cpuReason(limits))
    else if (stallMs > evictionMs && thread.isEvictable(job)) thread.interrupt(job, undefined)
    else if (!thread.isInterrupted(job)) return
    turn.interruptedAtMs = cpuMs
  }

  #measureMemory(turn: LongTurn): void {
    if (this.#isMeasuring) return
    this.#isMeasuring = true
    const record = (bytes: number) => {
      if (!isSame(turn, this.#probe.turn())) return
      turn.startBytes ??= bytes
      turn.grownBytes = bytes - turn.startBytes
    }
    this.#probe
      .memoryBytes()
      .then(record, () => {})
      .finally(() => (this.#isMeasuring = false))
  }
}

const isSame = (a: Turn, b: Turn) => a.number === b.number && a.job === b.job

const cpuReason = ({ cpuMs }: Limits) =>
  `one step of it took more than ${cpuMs} ms of CPU time (ksql.query.max.step.cpu.ms)`

export const memoryReason = ({ memoryBytes }: Limits) =>
  `it took more than ${formatBytes(memoryBytes)} of memory (ksql.query.max.memory.bytes)`
