/** Anomalies that no fault may cause. The names follow Jepsen's where one exists. */
const anomalies = {
  lost: 'an acknowledged record is missing from its offset',
  unseen: 'a stored record was not delivered to a consumer after the cluster healed',
  duplicate: 'a record from an idempotent producer is stored twice',
  reordered: 'a record is stored before one that was produced earlier',
  rejected: 'a record is stored although its produce request was rejected',
  unsent: 'a stored record was never produced',
  changed: 'two reads of one offset returned different records',
  'beyond-high-watermark': 'a record was consumed before it was committed',
  'non-monotonic': 'a consumer received a record below its position',
  skipped: 'a consumer skipped a record',
  repeated: 'a group consumed a record below its committed offset',
  shared: 'two members of a group kept consuming the same partition',
  'commit-regression': 'the committed offset of a group decreased',
  abandoned: 'a group stopped consuming a partition while other consumers made progress',
} as const

export type Anomaly = keyof typeof anomalies

export interface Finding {
  readonly error: Anomaly
  readonly partition: number
  readonly offset: number
  /** Identifies the record and its producer or consumer. */
  readonly detail: string
}
