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

const minIntervalMs = 1000
/** A request waits this long for a sample, and then gets the previous one. */
const maxWaitMs = 3000
/** An average over a longer time, during which no page was open, is not a current rate. */
const maxRateSpanMs = 30_000

export interface Observation {
  readonly sample: ClusterSample
  readonly snapshot: ClusterSnapshot
  readonly isStale: boolean
}

/** Each caller has its own monitor, which sees only what the caller's ACLs allow. */
export class Monitors {
  readonly #monitors = new WeakMap<Caller, Monitor>()
  readonly #clock: Clock

  constructor(clock: Clock) {
    this.#clock = clock
  }

  of(caller: Caller): Monitor {
    const monitor = this.#monitors.get(caller) ?? new Monitor(caller.client, this.#clock)
    this.#monitors.set(caller, monitor)
    return monitor
  }
}

/** Samples the cluster on demand, so that a caller without open pages sends no requests. */
export class Monitor {
  latest: Observation | undefined
  readonly #client: Client
  readonly #clock: Clock
  #sampling: Promise<Observation> | undefined
  #expiresAtMs = 0

  constructor(client: Client, clock: Clock) {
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
    const { sample } = latest
    return (
      fresh ?? { sample, snapshot: clusterSnapshot(undefined, sample, isUserTopic), isStale: true }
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
    this.latest = { sample, snapshot, isStale: false }
    return this.latest
  }
}
