import { type Clock, sleep } from '@naru/base'
import type { Client } from '@naru/client'
import {
  type ClusterSample,
  type ClusterSnapshot,
  clusterSnapshot,
  sampleCluster,
} from '@naru/monitoring'
import type { Caller } from '@naru/service-kit'
import { isUserTopic } from '../internal-names.ts'
import { type Health, HealthTracker } from './health.ts'

const minIntervalMs = 1000
/** A request waits this long for a sample, and then gets the previous one. */
const maxWaitMs = 3000
/** An average over a longer time, during which no page was open, is not a current rate. */
const maxRateSpanMs = 30_000

export interface Observation {
  readonly sample: ClusterSample
  readonly snapshot: ClusterSnapshot
  readonly health: Health
  readonly isStale: boolean
}

/** Each caller has its own monitor, which sees only what the caller's ACLs allow. */
export class Monitors {
  readonly #monitors = new WeakMap<Caller, Monitor>()
  readonly #clock: Clock
  readonly #startedMs: number

  constructor(clock: Clock) {
    this.#clock = clock
    this.#startedMs = clock.monotonic()
  }

  of(caller: Caller): Monitor {
    const monitor =
      this.#monitors.get(caller) ?? new Monitor(caller.client, this.#clock, this.#startedMs)
    this.#monitors.set(caller, monitor)
    return monitor
  }
}

/** Samples the cluster on demand, so that a caller without open pages sends no requests. */
export class Monitor {
  latest: Observation | undefined
  readonly #client: Client
  readonly #clock: Clock
  readonly #health: HealthTracker
  #sampling: Promise<Observation> | undefined
  #expiresAtMs = 0

  constructor(client: Client, clock: Clock, startedMs: number) {
    this.#health = new HealthTracker(clock, startedMs)
    this.#client = client
    this.#clock = clock
  }

  /** Rejects only if there has never been a sample. */
  async observe(): Promise<Observation> {
    const latest = this.latest
    if (latest !== undefined && this.#clock.monotonic() < this.#expiresAtMs) return latest
    this.#sampling ??= this.#sample().finally(() => {
      this.#sampling = undefined
    })
    if (latest === undefined) return this.#sampling
    const waiting = new AbortController()
    const fresh = await Promise.race([
      this.#sampling.catch(() => undefined),
      sleep(this.#clock, maxWaitMs, waiting.signal),
    ])
    waiting.abort()
    const { sample, health } = latest
    return (
      fresh ?? {
        sample,
        health,
        snapshot: clusterSnapshot(undefined, sample, isUserTopic),
        isStale: true,
      }
    )
  }

  /** Makes the next observation reflect a change that the caller has just made. */
  invalidate(): void {
    this.#expiresAtMs = 0
  }

  async #sample(): Promise<Observation> {
    const sample = await sampleCluster(this.#client, this.#clock)
    const previous = this.latest?.sample
    const isRecent = previous !== undefined && sample.nowMs - previous.nowMs <= maxRateSpanMs
    const snapshot = clusterSnapshot(isRecent ? previous : undefined, sample, isUserTopic)
    this.#expiresAtMs = this.#clock.monotonic() + minIntervalMs
    const health = this.#health.assess(sample, snapshot.brokers)
    this.latest = { sample, snapshot, health, isStale: false }
    return this.latest
  }
}
