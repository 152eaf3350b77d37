/** A process with one client. It checks the deadlines of its calls, and what `close` leaves. */
import type { Client } from '@naru/client'
import { createClient } from '@naru/client/internal'
import { type SeededRandom, SimulatedProcess } from '@naru/fakes'
import { kafkaPort } from '../replication/broker-config.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import { type ApplicationOptions, timeouts } from './application-options.ts'
import { ClientNetwork } from './client-network.ts'
import type { Disturbance, OperationLog } from './operation-log.ts'

export interface Environment {
  readonly cluster: ReplicationCluster
  readonly options: ApplicationOptions
  readonly operations: OperationLog
  /** Adds a line to the report of a failed run. */
  log(line: string): void
}

/** The deadline of a call, and its last attempt: a backoff, a lookup and the request itself. */
export const callLimitMs = timeouts.retryMs + 3 * timeouts.requestMs

/**
 * The extra time of a call that overlaps with delayed traffic. For example, the last attempt of a
 * send may also have to connect and negotiate versions, and each step may almost time out.
 */
export const delayGraceMs = 3 * timeouts.requestMs

/** Ample for an undisturbed client, but shorter than a stuck handler. */
export const closeTimeoutMs = 9_000

export class Application {
  readonly name: string
  readonly client: Client
  readonly network: ClientNetwork
  readonly random: SeededRandom
  /** Runs the application's own timers, so that those of the client can be counted. */
  readonly clock: SimulatedProcess
  state: 'running' | 'closing' | 'closed' | 'crashed' = 'running'
  readonly #environment: Environment
  readonly #clientClock: SimulatedProcess
  #graceMs = 0
  #calls = 0

  constructor(name: string, environment: Environment) {
    const { cluster } = environment
    this.name = name
    this.#environment = environment
    this.random = cluster.random.split()
    this.clock = new SimulatedProcess(cluster.clock)
    this.#clientClock = new SimulatedProcess(cluster.clock)
    const transport = cluster.transport.forProcess(name, this.#clientClock)
    this.network = new ClientNetwork(transport, this.#clientClock)
    const bootstrap = cluster.nodes.map(({ host }) => ({ host, port: kafkaPort }))
    this.client = createClient(bootstrap, {
      clientId: name,
      clock: this.#clientClock,
      random: this.random.split(),
      transport: this.network,
      requestTimeoutMs: timeouts.requestMs,
      retryTimeoutMs: timeouts.retryMs,
      // Injected faults cause background errors. The checkers validate their effects.
      onError() {},
    })
  }

  get nowMs(): number {
    return this.clock.monotonic()
  }

  /** Whether no call is pending. */
  get isIdle(): boolean {
    return this.#calls === 0 || this.state === 'crashed'
  }

  log(line: string): void {
    this.#environment.log(`${this.name}: ${line}`)
  }

  check(condition: boolean, invariant: string, detail: unknown = ''): void {
    if (!condition)
      this.#environment.operations.violations.push(`${invariant}: ${this.name} ${detail}`)
  }

  /**
   * Runs a call that must settle within `limitMs`, and may fail only because of a fault. The time
   * of a call that is queued starts again when its queue advances, at `advancedMs`.
   */
  async call<T>(
    name: string,
    limitMs: number,
    run: () => Promise<T>,
    advancedMs = () => 0,
  ): Promise<T> {
    const startMs = this.nowMs
    const graceBeforeMs = this.#graceMs
    const { transport, dataOptions } = this.#environment.cluster
    const isDelayed = transport.maxLatencyMs > dataOptions.maxClientLatencyMs
    const allowedMs = limitMs + (isDelayed ? delayGraceMs : 0)
    const watch = () => {
      const deadlineMs = Math.max(startMs, advancedMs()) + allowedMs + this.#graceMs - graceBeforeMs
      const remainingMs = deadlineMs - this.nowMs
      if (remainingMs >= 1) timer = this.clock.setTimer(remainingMs, watch)
      else this.check(false, 'a call settles by its deadline', `${name} from ${startMs} ms`)
    }
    let timer = this.clock.setTimer(allowedMs, watch)
    this.#calls++
    try {
      return await run()
    } catch (error) {
      this.log(`${name} failed: ${error}`)
      const isExcused =
        this.state !== 'running' ||
        this.#environment.operations.isDisturbed(this.name, startMs, this.nowMs)
      this.check(isExcused, 'a call fails only after a fault', `${name}: ${error}`)
      throw error
    } finally {
      this.#calls--
      timer.cancel()
    }
  }

  /** Records that this application's timeouts may expire from now on, until `endMs` is set. */
  disturb(durationMs = Infinity): Disturbance {
    const { name: application, nowMs } = this
    const disturbance = { application, startMs: nowMs, endMs: nowMs + durationMs }
    this.#environment.operations.disturbances.push(disturbance)
    return disturbance
  }

  /** Gives the pending calls more time. */
  extendDeadlines(durationMs: number): void {
    this.#graceMs += durationMs
  }

  /** Stops the process, as a long garbage collection or a suspended machine does. */
  pause(durationMs: number): void {
    this.extendDeadlines(durationMs)
    const clocks = [this.clock, this.#clientClock]
    for (const clock of clocks) clock.stop()
    this.#environment.cluster.clock.setTimer(durationMs, () => {
      for (const clock of clocks) clock.resume(this.random.below(3))
    })
  }

  crash(): void {
    this.state = 'crashed'
    this.clock.kill()
    this.#clientClock.kill()
  }

  /** Closes the client, which must then hold no socket and, soon after, no timer. */
  async close(): Promise<void> {
    this.state = 'closing'
    this.log('closes its client')
    await this.call('client.close', closeTimeoutMs + 1, () =>
      this.client.close({ timeoutMs: closeTimeoutMs }),
    ).catch((error: unknown) => this.check(false, 'close does not reject', error))
    this.state = 'closed'
    this.log('has closed its client')
    const { network } = this
    this.check(network.openSockets === 0, 'close leaves no socket', network.openSockets)
    // An attempt to connect cannot be cancelled, and lasts as long as the slowest network.
    await this.call('cleanup', Infinity, () => this.clock.sleep(2 * timeouts.requestMs + 100))
    const { timerCount } = this.#clientClock
    this.check(network.openSockets === 0, 'a closed client opens no socket', network.openSockets)
    this.check(timerCount === 0, 'close leaves no timer', timerCount)
  }
}
