/** Keys of log compaction. */
import type { ConfigKey } from '../config-key.ts'

const long = { type: 'long', effect: 'works' } as const
const double = { type: 'double', effect: 'works' } as const
const forever = '9223372036854775807'

export const cleanerKeys: readonly ConfigKey[] = [
  {
    name: 'log.cleaner.enable',
    type: 'boolean',
    default: 'true',
    effect: 'works',
    documentation: 'Whether this broker compacts logs. Without it compacted topics grow for ever.',
  },
  {
    name: 'log.cleaner.threads',
    type: 'int',
    default: '1',
    min: 0,
    max: 64,
    effect: 'works',
    documentation: 'Logs that are compacted at once, each in a thread of its own.',
  },
  {
    name: 'log.cleaner.backoff.ms',
    ...long,
    default: '15000',
    min: 0,
    documentation: 'How often the broker looks for logs that are to be compacted.',
  },
  {
    name: 'log.cleaner.dedupe.buffer.size',
    ...long,
    default: '134217728',
    min: 1048576,
    max: 2 ** 32,
    documentation:
      'Most memory for the keys of logs in compaction, shared by the threads: about 30 bytes and the key for each. What does not fit is compacted another time.',
  },
  {
    name: 'log.cleaner.io.buffer.size',
    type: 'int',
    default: '524288',
    min: 1024,
    effect: 'works',
    documentation: 'Memory to read and write segments in compaction, shared by the threads.',
  },
  {
    name: 'log.cleaner.io.buffer.load.factor',
    ...double,
    default: '0.9',
    min: 0.1,
    max: 0.95,
    documentation: 'How full the table of keys may become.',
  },
  {
    name: 'log.cleaner.io.max.bytes.per.second',
    ...double,
    default: '1.7976931348623157E308',
    min: 1,
    documentation: 'Most bytes that compaction reads in a second, all threads together.',
  },
  {
    name: 'log.cleaner.min.cleanable.ratio',
    ...double,
    default: '0.5',
    min: 0,
    max: 1,
    documentation: 'Share of a log that must be uncompacted before it is compacted.',
  },
  {
    name: 'log.cleaner.min.compaction.lag.ms',
    ...long,
    default: '0',
    min: 0,
    documentation: 'Shortest time that a record of a compacted topic stays uncompacted.',
  },
  {
    name: 'log.cleaner.max.compaction.lag.ms',
    ...long,
    default: forever,
    min: 1,
    documentation: 'Longest time that a record of a compacted topic may stay uncompacted.',
  },
  {
    name: 'log.cleaner.delete.retention.ms',
    ...long,
    default: '86400000',
    min: 0,
    documentation: 'How long tombstones stay in a compacted topic.',
  },
]
