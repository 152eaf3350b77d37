import type { BrokerHealth, Measurements } from '@naru/admin'
import { type Clock, type MemoryPool, TimeSlicer } from '@naru/base'
import type { TimelineEvent } from '@naru/metadata'
import { ClusterMetrics, type ClusterSources } from './cluster-metrics.ts'
import { DurationHistogram } from './counters/duration-histogram.ts'
import { RequestCounters } from './counters/request-counters.ts'
import { SchemaCounters } from './counters/schema-counters.ts'
import { TopicCounters } from './counters/topic-counters.ts'
import { memoize } from './memoize.ts'
import { MetadataMetrics } from './metadata-metrics.ts'
import { Samples } from './samples.ts'

/** Bounds the cost of scrapes, however many scrapers there are. */
const scrapeMaxAgeMs = 1_000

export interface BrokerMetricsOptions {
  readonly nodeId: number
  /** If set, every sample has it as the label `shard`. */
  readonly shardId?: number | undefined
  readonly clock: Clock
  /** The series limit of each metric whose labels clients choose. */
  readonly maxSeries: number
  readonly health: Pick<BrokerHealth, 'readiness' | 'measurements'>
  readonly memory: Pick<MemoryPool, 'usedBytes'>
  /** The number of connections of each listener. */
  readonly connections: () => Iterable<readonly [listener: string, count: number]>
  /** The certificates and authorities in use. */
  readonly certificates?: () => Iterable<{
    readonly listener: string
    readonly store: string
    readonly subject: string
    readonly expiresAtMs: number
    readonly lifetimeMs: number
  }>
}

/** The metrics of one broker, which can be scraped from the start of its recovery. */
export class BrokerMetrics implements AsyncDisposable {
  readonly requests: RequestCounters
  readonly traffic: TopicCounters
  readonly schemaValidation = new SchemaCounters()
  /** Resolves with the metrics in Prometheus's text format. */
  readonly scrape: () => Promise<Buffer>
  readonly #options: BrokerMetricsOptions
  readonly #syncs = { journal: new DurationHistogram(), segment: new DurationHistogram() }
  readonly #truncations = { tail: 0, reset: 0 }
  #metadata: MetadataMetrics | undefined
  #cluster: ClusterMetrics | undefined
  #collectDisks: ((samples: Samples) => Promise<void>) | undefined
  #exposition: ReturnType<typeof loadExposition> | undefined

  constructor(options: BrokerMetricsOptions) {
    this.#options = options
    this.requests = new RequestCounters(options.clock)
    this.traffic = new TopicCounters(options.maxSeries)
    this.scrape = memoize(options.clock, scrapeMaxAgeMs, () => this.#scrape())
  }

  /** Called once the metadata has caught up. Earlier events are replayed. */
  attachMetadata(metadata: ClusterSources['metadata']): void {
    this.#metadata = new MetadataMetrics(this.#options.nodeId, metadata)
  }

  /** Called with a `diskCollector` on a dedicated controller, instead of `attach`. */
  attachDisks(collect: (samples: Samples) => Promise<void>): void {
    this.#collectDisks = collect
  }

  /** Called once the logs are recovered. */
  attach(sources: ClusterSources): void {
    this.#cluster = new ClusterMetrics({ ...this.#options, ...sources })
  }

  readonly onSync = (kind: 'journal' | 'segment', durationMs: number): void =>
    this.#syncs[kind].observe(durationMs)

  readonly onTruncated = (kind: 'tail' | 'reset'): void => {
    this.#truncations[kind]++
  }

  onEvents(events: readonly TimelineEvent[]): void {
    for (const event of events) {
      if (event.type === 'topicDeleted') this.traffic.onTopicDeleted(event.topic)
      else this.#metadata?.events.record(event)
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const exposition = await this.#exposition
    exposition?.[Symbol.dispose]()
  }

  async #scrape(): Promise<Buffer> {
    const { clock, maxSeries, health, memory, connections, certificates } = this.#options
    this.#exposition ??= loadExposition(this.#options)
    const exposition = await this.#exposition
    const samples = new Samples(maxSeries)
    const slicer = new TimeSlicer(clock)
    // Brokers that start without a quorum get no further, and an absent series fires no alert.
    if (this.#metadata === undefined)
      samples.set('kafka_controller_kafkacontroller_activecontrollercount', 0)
    else await this.#metadata.collect(samples, slicer)
    if (this.#cluster !== undefined) {
      await this.#cluster.collect(samples)
      this.traffic.collect(samples, this.#cluster.topics)
    }
    await this.#collectDisks?.(samples)
    this.requests.collect(samples)
    this.schemaValidation.collect(samples)
    samples.set('naru_broker_ready', health.readiness().isHealthy)
    collectMeasurements(samples, health.measurements)
    samples.set('naru_memory_pool_used_bytes', memory.usedBytes)
    for (const [listener, count] of connections())
      samples.add('naru_connections', { listener }, count)
    for (const { expiresAtMs, lifetimeMs, ...labels } of certificates?.() ?? []) {
      samples.add('naru_certificate_expiry_timestamp_seconds', labels, expiresAtMs / 1_000)
      samples.add('naru_certificate_lifetime_seconds', labels, lifetimeMs / 1_000)
    }
    for (const [kind, histogram] of Object.entries(this.#syncs))
      samples.addHistogram('naru_fsync_duration_seconds', { kind }, histogram)
    for (const [kind, count] of Object.entries(this.#truncations))
      samples.add('naru_log_truncations_total', { kind }, count)
    return exposition.format(samples, slicer)
  }
}

function collectMeasurements(
  samples: Samples,
  { disks, unreachablePeers, warnings = [], clock }: Measurements,
): void {
  samples.set('naru_unreachable_peers', unreachablePeers.length)
  if (clock !== undefined) {
    samples.set('naru_clock_skew_seconds', clock.skewMs / 1_000)
    samples.set('naru_clock_outvoted', clock.isOutvoted)
    samples.set('naru_clocks_undecided', clock.dispute?.hasMajority === false)
  }
  samples.declare('naru_demotion_warning')
  for (const { reason, directory: dir } of warnings)
    samples.add('naru_demotion_warning', { reason, dir }, 1)
  for (const { path: dir, isFull, latencyMs, stalledMs } of disks) {
    samples.add('naru_log_dir_full', { dir }, Number(isFull))
    samples.add('naru_log_dir_probe_latency_seconds', { dir }, latencyMs / 1_000)
    samples.add('naru_log_dir_probe_stalled_seconds', { dir }, stalledMs / 1_000)
  }
}

async function loadExposition({ clock, shardId }: BrokerMetricsOptions) {
  const { Exposition } = await import('./scrape/exposition.ts')
  return new Exposition(clock, shardId === undefined ? {} : { shard: shardId })
}
