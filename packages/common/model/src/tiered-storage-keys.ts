const withoutEffect = {
  effect: 'accepted',
  documentation: 'Applies only to tiered storage, which cannot be enabled.',
} as const

/** The topic configs of tiered storage (KIP-405), which tools copy from Kafka with the others. */
export const tieredStorageKeys = [
  {
    name: 'local.retention.bytes',
    type: 'long',
    default: '-2',
    synonym: 'log.local.retention.bytes',
    min: -2,
    ...withoutEffect,
  },
  {
    name: 'local.retention.ms',
    type: 'long',
    default: '-2',
    synonym: 'log.local.retention.ms',
    min: -2,
    ...withoutEffect,
  },
  {
    name: 'remote.copy.lag.bytes',
    type: 'long',
    default: '-1',
    synonym: 'log.remote.copy.lag.bytes',
    min: -1,
    ...withoutEffect,
  },
  {
    name: 'remote.copy.lag.ms',
    type: 'long',
    default: '0',
    synonym: 'log.remote.copy.lag.ms',
    min: -1,
    ...withoutEffect,
  },
  {
    name: 'remote.log.copy.disable',
    type: 'boolean',
    default: 'false',
    synonym: '',
    ...withoutEffect,
  },
  {
    name: 'remote.log.delete.on.disable',
    type: 'boolean',
    default: 'false',
    synonym: '',
    ...withoutEffect,
  },
] as const

/** How a topic is tiered, if `remote.storage.enable` is set. */
export interface TieringConfig {
  /** How much of the uploaded records stays on the brokers. -1 for no limit. */
  readonly localRetention: { readonly retentionMs: number; readonly retentionBytes: number }
  /** `remote.log.copy.disable` */
  readonly isCopyDisabled: boolean
  /** The longest that a committed record waits for its upload. */
  readonly uploadIntervalMs: number
}

/** The value of `local.retention.*` that stands for the corresponding `retention.*`. */
const sameAsRetention = -2

export function parseTiering(
  setting: (name: (typeof tieredStorageKeys)[number]['name']) => string,
  total: TieringConfig['localRetention'],
): TieringConfig {
  const orTotal = (value: string, limit: number) =>
    Number(value) === sameAsRetention ? limit : Number(value)
  return {
    localRetention: {
      retentionMs: orTotal(setting('local.retention.ms'), total.retentionMs),
      retentionBytes: orTotal(setting('local.retention.bytes'), total.retentionBytes),
    },
    isCopyDisabled: setting('remote.log.copy.disable') === 'true',
    uploadIntervalMs: 60_000,
  }
}
