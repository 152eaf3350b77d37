/**
 * A client's connection to one broker process. Requests and responses are delivered in order. If
 * one is lost, the client times out and closes the connection.
 */
import type { Timer } from '@naru/base'
import type { SeededRandom } from '@naru/fakes'
import type { ClusterNode, Incarnation } from '../cluster/cluster-node.ts'
import type { ReplicationCluster } from './replication-cluster.ts'
import { SimulatedBroker } from './simulated-broker.ts'

/** Runs on the broker and must call `done` exactly once. */
export type RequestHandler<Response> = (
  broker: SimulatedBroker,
  incarnation: Incarnation,
  done: (response: Response) => void,
) => void

export class ClientConnection {
  readonly node: ClusterNode
  readonly #cluster: ReplicationCluster
  readonly #random: SeededRandom
  #requestAtMs = 0
  #responseAtMs = 0
  #isClosed = false
  /** Whether the connection is silently dropping all traffic. */
  #isBroken = false
  readonly #inFlight = new Set<() => void>()
  #incarnation: Incarnation | undefined
  /** Requests that the process has not read yet, oldest first. */
  readonly #unread: (() => void)[] = []

  constructor(cluster: ReplicationCluster, node: ClusterNode, random: SeededRandom) {
    this.#cluster = cluster
    this.node = node
    this.#random = random
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Fails all in-flight requests. */
  close(): void {
    this.#isClosed = true
    for (const abort of [...this.#inFlight]) abort()
  }

  /** Calls `done` with the response, or with undefined on failure, which closes the connection. */
  send<Response>(
    timeoutMs: number,
    handler: RequestHandler<Response>,
    done: (response: Response | undefined) => void,
  ): void {
    const { clock } = this.#cluster
    const abort = () => finish(undefined)
    const finish = (response: Response | undefined) => {
      if (!this.#inFlight.delete(abort)) return
      timer.cancel()
      if (response === undefined) this.close()
      done(response)
    }
    this.#inFlight.add(abort)
    const timer: Timer = clock.setTimer(timeoutMs, abort)
    if (this.#maybeBreak()) return
    this.#requestAtMs = this.#nextArrivalMs(this.#requestAtMs)
    clock.setTimer(this.#requestAtMs - clock.monotonic(), () => {
      if (this.#isClosed || this.#isBroken) return
      const { incarnation } = this.node
      const broker = incarnation?.services
      if (incarnation === undefined || !(broker instanceof SimulatedBroker))
        return this.#failRequest(finish)
      this.#incarnation ??= incarnation
      // Connections do not survive a broker restart.
      if (this.#incarnation !== incarnation) return this.#failRequest(finish)
      this.#unread.push(() => {
        if (broker.partitions === undefined) return this.#failRequest(finish)
        handler(broker, incarnation, (response) => this.#respond(() => finish(response)))
      })
      incarnation.process.setTimer(0, () => this.#unread.shift()?.())
    })
  }

  #respond(deliver: () => void): void {
    const { clock } = this.#cluster
    if (this.#maybeBreak()) return
    this.#responseAtMs = this.#nextArrivalMs(this.#responseAtMs)
    clock.setTimer(this.#responseAtMs - clock.monotonic(), () => {
      if (!this.#isClosed) deliver()
    })
  }

  #maybeBreak(): boolean {
    this.#isBroken ||= this.#random.chance(this.#cluster.lossChance)
    return this.#isBroken
  }

  /** Simulates a refused or reset connection. */
  #failRequest(finish: (response: undefined) => void): void {
    this.#cluster.clock.setTimer(this.#random.below(5), () => finish(undefined))
  }

  #nextArrivalMs(lastMs: number): number {
    const { clock, dataOptions } = this.#cluster
    const arrivalMs =
      clock.monotonic() + 0.05 + (dataOptions.maxClientLatencyMs * this.#random.below(100)) / 100
    return Math.max(lastMs, arrivalMs)
  }
}
