const copyLag = {
  effect: 'accepted',
  documentation:
    'A tiered topic must have the default value, because `naru.remote.upload.interval.ms` determines when records are uploaded.',
} as const

/** The topic configs of tiered storage (KIP-405, KIP-950). */
export const tieredStorageKeys = [
  {
    name: 'local.retention.bytes',
    type: 'long',
    default: '-2',
    synonym: 'log.local.retention.bytes',
    min: -2,
    effect: 'supported',
    documentation:
      'Size per partition to which the brokers trim the records that are uploaded. -2 for `retention.bytes`, -1 for no limit.',
  },
  {
    name: 'local.retention.ms',
    type: 'long',
    default: '-2',
    synonym: 'log.local.retention.ms',
    min: -2,
    effect: 'supported',
    documentation:
      'How long the brokers keep the records that are uploaded. -2 for `retention.ms`, -1 for no limit.',
  },
  {
    name: 'naru.remote.upload.interval.ms',
    type: 'long',
    default: '60000',
    synonym: 'naru.remote.upload.interval.ms',
    min: 100,
    effect: 'supported',
    documentation:
      'The longest that a committed record waits before its upload to the object store begins, or remote.log.manager.task.interval.ms if that is longer. Records after the start of an open transaction also wait for its end.',
  },
  {
    name: 'remote.copy.lag.bytes',
    type: 'long',
    default: '-1',
    synonym: 'log.remote.copy.lag.bytes',
    min: -1,
    ...copyLag,
  },
  {
    name: 'remote.copy.lag.ms',
    type: 'long',
    default: '0',
    synonym: 'log.remote.copy.lag.ms',
    min: -1,
    ...copyLag,
  },
  {
    name: 'remote.log.copy.disable',
    type: 'boolean',
    default: 'false',
    synonym: '',
    effect: 'supported',
    documentation:
      'Stops the uploads of a tiered topic, or the backups of a compacted one. What is uploaded stays.',
  },
  {
    name: 'remote.log.delete.on.disable',
    type: 'boolean',
    default: 'false',
    synonym: '',
    effect: 'supported',
    documentation:
      'Whether `remote.storage.enable` may be turned off, which deletes the remote records.',
  },
] as const

/** How a topic is tiered, if `remote.storage.enable` is set. */
export interface TieringConfig {
  /** How much of the uploaded records stays on the brokers. -1 for no limit. */
  readonly localRetention: {
    readonly retentionMs: number
    readonly retentionBytes: number
    readonly countsFromAppend: boolean
  }
  /** `remote.log.copy.disable` */
  readonly isCopyDisabled: boolean
  /** The longest that a committed record waits for its upload. */
  readonly uploadIntervalMs: number
  /** Whether `cleanup.policy` includes `compact`, which a tiered topic ignores. */
  readonly hasCompactPolicy: boolean
}

/** The value of `local.retention.*` that stands for the corresponding `retention.*`. */
const sameAsRetention = -2

/**
 * `isSuspended` turns local retention off while `naru mirror reverse` works on the topic. Each
 * replica must then truncate its own log, and one whose log was empty would miss that truncation.
 */
export function parseTiering(
  setting: (name: (typeof tieredStorageKeys)[number]['name']) => string,
  total: TieringConfig['localRetention'],
  { isSuspended, hasCompactPolicy }: { isSuspended: boolean; hasCompactPolicy: boolean },
): TieringConfig {
  const isTotal = (value: string) => isSuspended || Number(value) === sameAsRetention
  const orTotal = (value: string, limit: number) => (isTotal(value) ? limit : Number(value))
  return {
    localRetention: {
      retentionMs: orTotal(setting('local.retention.ms'), total.retentionMs),
      retentionBytes: orTotal(setting('local.retention.bytes'), total.retentionBytes),
      countsFromAppend: total.countsFromAppend && isTotal(setting('local.retention.ms')),
    },
    isCopyDisabled: setting('remote.log.copy.disable') === 'true',
    uploadIntervalMs: Number(setting('naru.remote.upload.interval.ms')),
    hasCompactPolicy,
  }
}
