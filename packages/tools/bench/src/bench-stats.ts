/** Benchmark statistics and their aggregation across rounds. */
import { quantile } from '@naru/cli-kit'
export interface BenchStats {
  readonly bytesPerS: number
  readonly recordsPerS: number
  readonly latency: Latency
  /** Brokers with a known PID, sorted by node id. */
  readonly brokers: readonly BrokerStats[]
  /** CPU seconds per GB used by the load generator. */
  readonly clientCpuPerGb: number
}

/** Microseconds. */
export interface Latency {
  readonly p50: number
  readonly p90: number
  readonly p99: number
  readonly p999: number
  readonly max: number
}

export interface BrokerStats {
  readonly nodeId: number
  /** CPU seconds per GB produced or consumed. */
  readonly cpuPerGb: number
  readonly residentMb: number
}

/** Computes the median of each metric independently. `rounds` must not be empty. */
export function medianOf(rounds: readonly BenchStats[]): BenchStats {
  const medianBy = (metric: (round: BenchStats) => number) => median(rounds.map(metric))
  return {
    bytesPerS: medianBy(({ bytesPerS }) => bytesPerS),
    recordsPerS: medianBy(({ recordsPerS }) => recordsPerS),
    latency: {
      p50: medianBy(({ latency }) => latency.p50),
      p90: medianBy(({ latency }) => latency.p90),
      p99: medianBy(({ latency }) => latency.p99),
      p999: medianBy(({ latency }) => latency.p999),
      max: medianBy(({ latency }) => latency.max),
    },
    brokers: (rounds[0]?.brokers ?? []).map(({ nodeId }) => {
      const samples = rounds.flatMap(({ brokers }) =>
        brokers.filter((broker) => broker.nodeId === nodeId),
      )
      return {
        nodeId,
        cpuPerGb: median(samples.map(({ cpuPerGb }) => cpuPerGb)),
        residentMb: median(samples.map(({ residentMb }) => residentMb)),
      }
    }),
    clientCpuPerGb: medianBy(({ clientCpuPerGb }) => clientCpuPerGb),
  }
}

/** The brokers' total CPU time per GB; undefined if their PIDs are unknown. */
export function cpuPerGb({ brokers }: BenchStats): number | undefined {
  if (brokers.length === 0) return undefined
  return brokers.reduce((sum, broker) => sum + broker.cpuPerGb, 0)
}

export function median(values: readonly number[]): number {
  return quantile(values, 0.5) ?? Number.NaN
}
