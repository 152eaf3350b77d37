import {
  type BackoffPolicy,
  backoffMs,
  type Clock,
  type Logger,
  type ShardStatus,
  sleep,
} from '@naru/base'
import { exitCodes, Failure } from '@naru/cli-kit'
import { type BrokerExit, brokerExitFailure, shutdownTimeoutMs } from '../brokers/broker-exit.ts'
import type { ReadyBroker } from '../brokers/local-broker.ts'
import type { ShardProcess } from './shard-process.ts'

const restartBackoff: BackoffPolicy = { initialMs: 200, maxMs: 10_000 }
/** A shard that has run for this long is restarted with the initial delay again. */
const stableAfterMs = 60_000
/** The consecutive exits before readiness after which the host gives up. */
const maxFailedStarts = 5

export interface ShardOptions {
  readonly shardId: number
  readonly clock: Clock
  readonly logger: Logger
  /** `hasBeenReady` is whether an earlier incarnation became ready. */
  spawn(hasBeenReady: boolean): Incarnation
}

export type Incarnation = Pick<
  ShardProcess,
  'attached' | 'ready' | 'exited' | 'isReady' | 'isUp' | 'request' | 'handOver' | 'signal' | 'kill'
>

/** Keeps one shard running. Each process that is started for it is an *incarnation*. */
export class SupervisedShard {
  readonly #options: ShardOptions
  readonly #attached = Promise.withResolvers<void>()
  readonly #ready = Promise.withResolvers<ReadyBroker>()
  readonly #stopping = new AbortController()
  #process: Incarnation | undefined
  #restarts = 0

  constructor(options: ShardOptions) {
    this.#options = options
  }

  /** Resolves when an incarnation has first locked its directories. */
  get attached(): Promise<void> {
    return this.#attached.promise
  }

  /** Resolves when an incarnation has first become ready. */
  get ready(): Promise<ReadyBroker> {
    return this.#ready.promise
  }

  /** The current or most recent incarnation. */
  get process(): Incarnation | undefined {
    return this.#process
  }

  /**
   * Starts the shard, and restarts it until `stop` is called.
   *
   * @throws Failure with the shard's own error and exit code if it cannot start.
   */
  async run(): Promise<void> {
    const { shardId: shard, clock, logger, spawn } = this.#options
    const { signal: stopping } = this.#stopping
    let [hasBeenReady, failedStarts, crashes] = [false, 0, 0]
    while (!stopping.aborted) {
      const startMs = clock.monotonic()
      if (this.#process !== undefined) this.#restarts++
      const process = spawn(hasBeenReady)
      this.#process = process
      void process.attached.then(this.#attached.resolve)
      void process.ready.then(this.#ready.resolve)
      const exit = await process.exited
      if (stopping.aborted) return
      hasBeenReady ||= process.isReady
      failedStarts = process.isReady ? 0 : failedStarts + 1
      // If the shard has never been ready and exits with an error code, a restart would only repeat
      // the error.
      const isRejected = !hasBeenReady && exit.code !== null && exit.code !== exitCodes.ok
      if (isRejected || failedStarts >= maxFailedStarts) throw this.#failure(exit)
      if (clock.monotonic() - startMs >= stableAfterMs) crashes = 0
      const restartInMs = backoffMs(restartBackoff, crashes++)
      const { nodeId, code, signal } = exit
      logger.error('shard-exited', { shard, nodeId, code, signal, restartInMs })
      await sleep(clock, restartInMs, stopping)
    }
  }

  async status(kind: string): Promise<ShardStatus> {
    const process = this.#process
    const report = await process?.request(kind)
    const restarts = this.#restarts
    if (report !== undefined) return { restarts, state: 'up', report }
    return { restarts, state: process?.isUp ? 'unresponsive' : 'down' }
  }

  /** Ends the restarts, and leaves the current incarnation running. */
  stopRestarting(): void {
    this.#stopping.abort()
  }

  /** Shuts the shard down. Resolves with a failure if the shutdown was not clean. */
  async stop(): Promise<Failure | undefined> {
    this.stopRestarting()
    const process = this.#process
    if (process === undefined) return undefined
    const wasUp = process.isUp
    let isKilled = false
    const timer = this.#options.clock.setTimer(shutdownTimeoutMs, () => {
      isKilled = true
      process.kill()
    })
    process.signal('SIGTERM')
    const exit = await process.exited
    timer.cancel()
    if (!isKilled) return wasUp && exit.code !== exitCodes.ok ? this.#failure(exit) : undefined
    const message = `${this.#nameOf(exit)} did not stop in ${shutdownTimeoutMs / 1000} s and was killed`
    return new Failure('BROKER_KILLED', message)
  }

  #failure(exit: BrokerExit): Failure {
    const { message, hint } = brokerExitFailure(exit, this.#nameOf(exit))
    return new Failure('BROKER_EXITED', message, { hint, exitCode: exit.code || exitCodes.failed })
  }

  #nameOf({ nodeId }: BrokerExit): string {
    return `Shard ${this.#options.shardId} (broker ${nodeId})`
  }
}
