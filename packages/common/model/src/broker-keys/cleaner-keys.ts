/** Log cleaner configs. */
import type { ConfigKey } from '../config-key.ts'

const long = { type: 'long', effect: 'supported' } as const
const double = { type: 'double', effect: 'supported' } as const
const maxLong = '9223372036854775807'

export const cleanerKeys = [
  {
    name: 'log.cleaner.enable',
    type: 'boolean',
    default: 'true',
    effect: 'supported',
    documentation: 'Enables the log cleaner. If disabled, compacted topics grow without bound.',
  },
  {
    name: 'log.cleaner.threads',
    type: 'int',
    default: '1',
    min: 0,
    max: 64,
    effect: 'supported',
    documentation: 'Number of log cleaner threads, each compacting one log at a time.',
  },
  {
    name: 'log.cleaner.backoff.ms',
    ...long,
    default: '15000',
    min: 0,
    documentation: 'Interval between checks for logs to compact.',
  },
  {
    name: 'log.cleaner.dedupe.buffer.size',
    ...long,
    default: '134217728',
    min: 1048576,
    max: 2 ** 32,
    documentation:
      'Total offset map memory across all cleaner threads. Each entry uses about 30 bytes plus its key. Keys that do not fit are compacted in a later pass.',
  },
  {
    name: 'log.cleaner.io.buffer.size',
    type: 'int',
    default: '524288',
    min: 1024,
    effect: 'supported',
    documentation: 'Total I/O buffer memory across all cleaner threads.',
  },
  {
    name: 'log.cleaner.io.buffer.load.factor',
    ...double,
    default: '0.9',
    min: 0.1,
    max: 0.95,
    documentation: 'Maximum load factor of the offset map.',
  },
  {
    name: 'log.cleaner.io.max.bytes.per.second',
    ...double,
    default: '1.7976931348623157E308',
    min: 1,
    documentation: 'Maximum bytes read per second across all cleaner threads.',
  },
  {
    name: 'log.cleaner.min.cleanable.ratio',
    ...double,
    default: '0.5',
    min: 0,
    max: 1,
    documentation: 'Minimum dirty ratio at which a log is eligible for compaction.',
  },
  {
    name: 'log.cleaner.min.compaction.lag.ms',
    ...long,
    default: '0',
    min: 0,
    documentation: 'Minimum time that a record remains uncompacted.',
  },
  {
    name: 'log.cleaner.max.compaction.lag.ms',
    ...long,
    default: maxLong,
    min: 1,
    documentation: 'Maximum time that a record remains ineligible for compaction.',
  },
  {
    name: 'log.cleaner.delete.retention.ms',
    ...long,
    default: '86400000',
    min: 0,
    documentation: 'Retention time of tombstones in compacted topics.',
  },
] as const satisfies readonly ConfigKey[]
