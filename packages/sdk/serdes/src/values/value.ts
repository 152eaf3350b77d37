import type { Decimal } from './decimal.ts'

/** A decoded value of any format. docs/reference/SERDES.md has the mapping. */
export type Value =
  | null
  | boolean
  | number
  | bigint
  | string
  | Buffer
  | Decimal
  | Temporal.Instant
  | Temporal.PlainDate
  | Temporal.PlainTime
  | Temporal.PlainDateTime
  | Temporal.Duration
  | Value[]
  | { [name: string]: Value }
