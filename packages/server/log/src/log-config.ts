import type { RollPolicy } from './roll-policy.ts'

export interface LogConfig extends RollPolicy {
  readonly indexIntervalBytes: number
  readonly retentionBytes: number
  readonly fileDeleteDelayMs: number
}
