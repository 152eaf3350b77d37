/** Transaction coordinator and `__transaction_state` configs. */
import type { ConfigKey } from '../config-key.ts'

export const transactionKeys = [
  {
    name: 'add.partitions.to.txn.retry.backoff.max.ms',
    type: 'int',
    effect: 'supported',
    default: '100',
    min: 0,
    documentation:
      'How long a write that adds a partition to a transaction waits for the markers of the previous transaction before it fails with CONCURRENT_TRANSACTIONS.',
  },
  {
    name: 'naru.transaction.state.max.bytes',
    type: 'int',
    effect: 'supported',
    default: '134217728',
    min: 1,
    documentation:
      'Limit on the estimated memory for the transactional ids that a broker coordinates. Idle ids are cached in at most a quarter of it, and otherwise read from disk when needed. Above 75% of the limit, new ids are rejected. When open transactions fill the limit, requests that would add more fail with COORDINATOR_NOT_AVAILABLE.',
  },
  {
    name: 'transaction.max.timeout.ms',
    type: 'int',
    effect: 'supported',
    default: '900000',
    min: 1,
    documentation: 'Maximum transaction timeout that a producer may request.',
  },
  {
    name: 'transaction.partition.verification.enable',
    type: 'boolean',
    effect: 'supported',
    default: 'true',
    documentation:
      'Whether a leader verifies that a partition was added to a transaction before its first write. Disabling it allows hanging transactions in transaction version 1.',
  },
  {
    name: 'transaction.remove.expired.transaction.cleanup.interval.ms',
    type: 'int',
    effect: 'supported',
    default: '3600000',
    min: 1,
    documentation: 'Interval between checks for expired transactional ids.',
  },
  {
    name: 'transaction.state.log.min.isr',
    type: 'int',
    effect: 'supported',
    default: '2',
    min: 1,
    documentation:
      '`min.insync.replicas` of `__transaction_state`, capped at its replication factor.',
  },
  {
    name: 'transaction.state.log.num.partitions',
    type: 'int',
    effect: 'supported',
    default: '50',
    min: 1,
    documentation:
      'Partition count of `__transaction_state`, which is created on first use. Its partition leaders are the transaction coordinators.',
  },
  {
    name: 'transaction.state.log.replication.factor',
    type: 'short',
    effect: 'supported',
    default: '3',
    min: 1,
    documentation:
      'Replication factor of `__transaction_state`. Unless set explicitly, it is capped at the number of brokers.',
  },
  {
    name: 'transaction.state.log.segment.bytes',
    type: 'int',
    effect: 'supported',
    default: '1048576',
    min: 1_048_576,
    documentation:
      'Segment size of `__transaction_state`. Smaller than in Kafka (100 MiB), because the active segment is not compacted, and a replica that rebuilds its checkpoint reads all of it.',
  },
  {
    name: 'transactional.id.expiration.ms',
    type: 'int',
    effect: 'supported',
    default: '604800000',
    min: 1,
    documentation: 'How long a transactional id is retained after its last transaction.',
  },
] as const satisfies readonly ConfigKey[]
