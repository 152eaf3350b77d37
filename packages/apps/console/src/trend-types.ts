/** The responses of `/api/trends`, shared with the UI. Times are epoch milliseconds. */
import type { Cluster } from './api-types.ts'

export const trendRanges = { '15m': 900_000, '1h': 3_600_000, '24h': 86_400_000 } as const

export type TrendRange = keyof typeof trendRanges

/** `unresponsive`: the cluster has not responded to the console. */
export type RecordedHealth = Cluster['health'] | 'unresponsive'

export interface Line {
  readonly label: string
  /** One for each step since `fromMs`. Null where nothing, or only a part, was measured. */
  readonly values: readonly (number | null)[]
}

export interface Period {
  readonly fromMs: number
  readonly toMs: number
  readonly stepMs: number
  /** Why the trends are absent or incomplete. */
  readonly notes: readonly string[]
}

/** Rates per second, averaged over each step. */
export interface Throughput extends Period {
  readonly records: readonly Line[]
  readonly bytes: readonly Line[]
}

export interface HealthSpan {
  readonly fromMs: number
  readonly toMs: number
  /** The worst state of each step. */
  readonly health: RecordedHealth
  /** As of `fromMs`. Empty if healthy. */
  readonly summary: string
}

export interface ClusterTrends extends Throughput {
  /** Oldest first, with gaps. Absent if the user may not describe the cluster. */
  readonly health?: readonly HealthSpan[]
}

export interface LagTrend extends Period {
  /** The highest lag of each step, by topic. */
  readonly lags: readonly Line[]
}
