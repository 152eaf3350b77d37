/** Creates topics at a fixed rate, attempting each name once, and records each outcome. */
import { kafkaErrors } from '@naru/model'
import { apis } from '@naru/protocol'
import type { ClusterBroker } from './cluster-broker.ts'
import { within } from './eventually.ts'
import { create, newTopic } from './requests.ts'
import { isExtended } from './run-length.ts'
import { WireClient } from './wire-client.ts'

export interface Creation {
  readonly name: string
  readonly requestedMs: number
  outcome:
    | { readonly kind: 'acknowledged'; readonly topicId: string; readonly atMs: number }
    /** The topic was definitely not created. */
    | { readonly kind: 'rejected'; readonly reason: string }
    | { readonly kind: 'unknown' }
}

interface Waiter {
  readonly isSatisfied: (creation: Creation) => boolean
  readonly resolve: () => void
}

export interface WorkloadOptions {
  readonly clients?: number
  /** The total rate across all clients. */
  readonly perSecond?: number
  readonly prefix?: string
  readonly requestTimeoutMs?: number
}

const version = 7
/** The backoff after a failed attempt. */
const retryBackoffMs = 20
const indeterminateErrors: readonly number[] = [
  kafkaErrors.REQUEST_TIMED_OUT.code,
  kafkaErrors.NETWORK_EXCEPTION.code,
]

export class CreateTopicsWorkload implements AsyncDisposable {
  readonly creations: Creation[] = []
  readonly #brokers: readonly ClusterBroker[]
  readonly #options: Required<WorkloadOptions>
  readonly #loops: Promise<void>[]
  #waiters: Waiter[] = []
  #isRunning = true
  #acknowledged = 0

  /** Clients start on different brokers and fail over to the next when they get no response. */
  constructor(brokers: readonly ClusterBroker[], options: WorkloadOptions = {}) {
    this.#brokers = brokers
    const perSecond = isExtended ? 60 : 20
    const defaults = { clients: 6, perSecond, prefix: 't', requestTimeoutMs: 5_000 }
    this.#options = { ...defaults, ...options }
    const clients = Array.from({ length: this.#options.clients }, (_, index) => index)
    this.#loops = clients.map((index) => this.#loop(index))
  }

  get acknowledged(): number {
    return this.#acknowledged
  }

  /** Resolves after `count` more creations are acknowledged. */
  waitForMore(count: number, timeoutMs = 60_000): Promise<void> {
    const target = this.#acknowledged + count
    return this.#until(`${count} more creations`, () => this.#acknowledged >= target, timeoutMs)
  }

  /** The time from `ms` until the first acknowledgement of a creation requested after `ms`. */
  async acknowledgedAfter(ms: number, timeoutMs = 60_000): Promise<number> {
    let atMs = 0
    const isSatisfied = ({ requestedMs, outcome }: Creation) => {
      if (requestedMs < ms || outcome.kind !== 'acknowledged') return false
      atMs = outcome.atMs
      return true
    }
    await this.#until('a new creation is acknowledged', isSatisfied, timeoutMs)
    return atMs - ms
  }

  async stop(): Promise<readonly Creation[]> {
    this.#isRunning = false
    await Promise.all(this.#loops)
    return this.creations
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop()
  }

  #until(
    description: string,
    isSatisfied: Waiter['isSatisfied'],
    timeoutMs: number,
  ): Promise<void> {
    const satisfied = new Promise<void>((resolve) => this.#waiters.push({ isSatisfied, resolve }))
    return within(timeoutMs, description, satisfied)
  }

  async #loop(index: number): Promise<void> {
    const { clients, perSecond, prefix, requestTimeoutMs } = this.#options
    const intervalMs = (1_000 * clients) / perSecond
    let brokerIndex = index
    for (let number = 0; this.#isRunning; brokerIndex++) {
      const broker = this.#brokers[brokerIndex % this.#brokers.length] as ClusterBroker
      await using client = new WireClient(broker.bootstrap, { requestTimeoutMs })
      for (let isConnected = true; isConnected && this.#isRunning;) {
        const creation = this.#begin(`${prefix}-${index}-${number++}`)
        isConnected = await this.#create(client, creation)
        const isAcknowledged = creation.outcome.kind === 'acknowledged'
        this.#notifyWaiters(creation)
        await sleep(
          isAcknowledged ? creation.requestedMs + intervalMs - performance.now() : retryBackoffMs,
        )
      }
    }
  }

  #begin(name: string): Creation {
    const creation: Creation = {
      name,
      requestedMs: performance.now(),
      outcome: { kind: 'unknown' },
    }
    this.creations.push(creation)
    return creation
  }

  /** Returns whether the connection can be used again. */
  async #create(client: WireClient, creation: Creation): Promise<boolean> {
    try {
      await client.send(apis.createTopics, version, create([newTopic(creation.name)]))
    } catch (error) {
      creation.outcome = { kind: 'rejected', reason: `not sent: ${error}` }
      return false
    }
    const response = await client.receive(apis.createTopics, version)
    if (typeof response === 'string') return false
    const { errorCode = -1, errorMessage, topicId = '' } = response.topics[0] ?? {}
    if (errorCode === 0) {
      this.#acknowledged++
      creation.outcome = { kind: 'acknowledged', topicId, atMs: performance.now() }
    } else if (!indeterminateErrors.includes(errorCode)) {
      creation.outcome = { kind: 'rejected', reason: `${errorCode} ${errorMessage}` }
    }
    return true
  }

  #notifyWaiters(creation: Creation): void {
    const satisfied = this.#waiters.filter(({ isSatisfied }) => isSatisfied(creation))
    this.#waiters = this.#waiters.filter((waiter) => !satisfied.includes(waiter))
    for (const { resolve } of satisfied) resolve()
  }
}

function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, Math.max(0, ms)))
}
