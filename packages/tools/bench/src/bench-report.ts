/** Benchmark report: one row per cluster and partition count, with ratios to the baseline. */
import type { Field, View } from '@naru/cli-kit'
import { type BenchStats, cpuPerGb } from './bench-stats.ts'

export interface BenchRow {
  readonly cluster: string
  readonly partitions: number
  readonly stats: BenchStats
  /** Relative to the first row; undefined for that row. */
  readonly ratios: Ratios | undefined
}

interface Ratios {
  readonly throughput: number
  readonly p99: number
  /** Undefined if the broker PIDs of either cluster are unknown. */
  readonly cpu: number | undefined
}

const latencyFields = (['p50', 'p90', 'p99', 'p999', 'max'] as const).map(
  (name): Field<BenchRow> => ({
    name: `${name}Us`,
    type: 'int32',
    value: ({ stats }) => stats.latency[name],
    ...(name === 'max' && { in: 'wide' }),
  }),
)

export const benchView: View<BenchRow> = {
  kind: 'BenchReport',
  name: ({ cluster }) => cluster,
  fields: [
    { name: 'cluster', type: 'string', value: ({ cluster }) => cluster },
    { name: 'partitions', type: 'int32', value: ({ partitions }) => partitions },
    { name: 'mbPerS', type: 'double', value: ({ stats }) => rounded(stats.bytesPerS / 1e6) },
    {
      name: 'recordsPerS',
      type: 'int32',
      value: ({ stats }) => Math.round(stats.recordsPerS),
    },
    ...latencyFields,
    {
      name: 'cpuPerGb',
      type: 'double[]: CPU seconds per broker',
      value: ({ stats }) => stats.brokers.map((broker) => rounded(broker.cpuPerGb)),
    },
    {
      name: 'residentMb',
      type: 'int32[]',
      value: ({ stats }) => stats.brokers.map(({ residentMb }) => residentMb),
    },
    {
      name: 'brokers',
      type: 'int32[]: brokers with a known PID',
      in: 'wide',
      value: ({ stats }) => stats.brokers.map(({ nodeId }) => nodeId),
    },
    {
      name: 'clientCpuPerGb',
      type: 'double: CPU seconds of the load generator',
      in: 'wide',
      value: ({ stats }) => rounded(stats.clientCpuPerGb),
    },
    ...(['throughput', 'p99', 'cpu'] as const).map(
      (name): Field<BenchRow> => ({
        name: `${name}Ratio`,
        type: 'double: relative to the first row',
        in: 'wide',
        value: ({ ratios }) => ratios?.[name] && rounded(ratios[name]),
      }),
    ),
  ],
}

/** Adds each row's ratios to the first row. */
export function withRatios(rows: readonly Omit<BenchRow, 'ratios'>[]): BenchRow[] {
  const base = rows[0]?.stats
  return rows.map((row, index) => {
    const ratios = base === undefined || index === 0 ? undefined : ratiosOf(row.stats, base)
    return { ...row, ratios }
  })
}

/** Human-readable summary printed below the table. */
export function formatComparison(rows: readonly BenchRow[]): string {
  const [base] = rows
  return rows
    .map(({ cluster, partitions, ratios }) => {
      if (base === undefined || ratios === undefined) return ''
      const names = [
        ...(cluster === base.cluster ? [] : [cluster]),
        ...(partitions === base.partitions ? [] : [`${partitions} partitions`]),
      ]
      const cpu = ratios.cpu === undefined ? '' : `, ${formatRatio(ratios.cpu)} the CPU per GB`
      return `${names.join(', ')}: ${formatRatio(ratios.throughput)} the throughput, ${formatRatio(ratios.p99)} the p99${cpu}\n`
    })
    .join('')
}

function ratiosOf(stats: BenchStats, base: BenchStats): Ratios {
  const [cpu, baseCpu] = [cpuPerGb(stats), cpuPerGb(base)]
  return {
    throughput: stats.bytesPerS / base.bytesPerS,
    p99: stats.latency.p99 / base.latency.p99,
    cpu: cpu === undefined || baseCpu === undefined ? undefined : cpu / baseCpu,
  }
}

function formatRatio(ratio: number): string {
  return `${ratio.toFixed(2)}x`
}

/** Rounds to two decimal places. */
function rounded(value: number): number {
  return Math.round(value * 100) / 100
}
