/**
 * The reasons for a demotion, and the impairment that each causes. See
 * docs/internals/decisions/0013-demote-brokers-that-cannot-serve.md.
 */

/** The index is the ordinal on disk: never reorder. */
export const demotionReasons = [
  'operator',
  'disk-full',
  'disk-hung',
  'disk-slow',
  'network',
] as const

export type DemotionReason = (typeof demotionReasons)[number]

/**
 * How badly a replica is impaired. The least impaired members of the ISR lead, and the others stay
 * in it only while `min.insync.replicas` needs them.
 */
export const impairments = {
  none: 0,
  /** The replica acknowledges writes, but late or against the operator's wish. */
  degraded: 1,
  /** The replica accepts no records, but serves those that it has. */
  readOnly: 2,
  /** The replica may neither accept nor serve records. */
  stalled: 3,
} as const

export type Impairment = (typeof impairments)[keyof typeof impairments]

export const impairmentByReason: Readonly<Record<DemotionReason, Impairment>> = {
  operator: impairments.degraded,
  'disk-slow': impairments.degraded,
  'disk-full': impairments.readOnly,
  'disk-hung': impairments.stalled,
  network: impairments.stalled,
}
