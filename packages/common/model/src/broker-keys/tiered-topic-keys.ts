/** The brokers' defaults for tiered topics. */
import type { ConfigKey } from '../config-key.ts'

const long = { type: 'long', effect: 'supported' } as const

export const tieredTopicKeys = [
  {
    name: 'log.local.retention.bytes',
    ...long,
    default: '-2',
    min: -2,
    documentation: 'Default of the topic key `local.retention.bytes`.',
  },
  {
    name: 'log.local.retention.ms',
    ...long,
    default: '-2',
    min: -2,
    documentation: 'Default of the topic key `local.retention.ms`.',
  },
  {
    name: 'naru.remote.upload.interval.ms',
    ...long,
    default: '60000',
    min: 100,
    documentation:
      'Default of the topic key of the same name, and how often the backup of the metadata is verified.',
  },
] as const satisfies readonly ConfigKey[]
