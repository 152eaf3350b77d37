/** Wires up the transaction coordinators and their channels to and from partition leaders. */
import type { MetadataRuntime } from '@naru/consensus'
import {
  CoordinatorTopic,
  type GroupCoordinators,
  MarkerChannel,
  PartitionVerifier,
  ProducerIds,
  TransactionCoordinators,
  writeMarker,
} from '@naru/coordinators'
import { transactionStateTopic } from '@naru/model'
import type { Partitions } from '@naru/replicas'
import type { TransactionSettings } from '@naru/transaction-coordinator'
import type { CoordinatorHosting, TransactionComponents } from './components.ts'
import type { BrokerConfig } from './config/config.ts'
import type { DynamicConfig } from './config/dynamic-config.ts'
import type { BrokerContext } from './context.ts'

const commitTimeoutMs = 5_000

export function createTransactions(
  options: BrokerContext,
  components: {
    readonly metadata: MetadataRuntime
    readonly partitions: Partitions
    readonly groups: GroupCoordinators
    readonly dynamicConfig: DynamicConfig
    readonly hosting: CoordinatorHosting
  },
): TransactionComponents {
  const { config, clock, random, operations } = options
  const { nodeId } = config
  const { metadata, partitions, dynamicConfig } = components
  const logger = options.logger.child('transactions')
  const factor = 'transaction.state.log.replication.factor'
  const topic = new CoordinatorTopic({
    name: transactionStateTopic,
    metadata,
    random,
    logger,
    partitions: config.get('transaction.state.log.num.partitions'),
    replicationFactor: config.isSet(factor) ? config.get(factor) : undefined,
    configs: [
      { name: 'cleanup.policy', value: 'compact' },
      { name: 'compression.type', value: 'uncompressed' },
      { name: 'min.insync.replicas', value: config.text('transaction.state.log.min.isr') },
      { name: 'segment.bytes', value: config.text('transaction.state.log.segment.bytes') },
      { name: 'unclean.leader.election.enable', value: 'false' },
    ],
  })
  const producerIds = new ProducerIds(metadata)
  const markers = new MarkerChannel({
    nodeId,
    metadata,
    operations,
    clock,
    logger,
    writeLocal: (partition, marker) => writeMarker(components, partition, marker),
  })
  const transactions = new TransactionCoordinators({
    nodeId,
    metadata,
    partitions,
    topic,
    ...components.hosting,
    settings: transactionSettings(config),
    commitTimeoutMs,
    producerIds,
    markers,
    clock,
    clusterTime: options.clusterTime,
    logger,
  })
  const transactionVerifier = new PartitionVerifier({
    nodeId,
    metadata,
    operations,
    topic,
    coordinators: transactions,
    clock,
    isVerificationEnabled: () => dynamicConfig.get('transaction.partition.verification.enable'),
  })
  return { producerIds, markers, transactions, transactionVerifier }
}

function transactionSettings(config: BrokerConfig): TransactionSettings {
  return {
    maxTimeoutMs: config.get('transaction.max.timeout.ms'),
    idExpirationMs: config.get('transactional.id.expiration.ms'),
    idExpirationCheckMs: config.get('transaction.remove.expired.transaction.cleanup.interval.ms'),
    maxImplicitAddWaitMs: config.get('add.partitions.to.txn.retry.backoff.max.ms'),
    maxStateBytes: config.get('naru.transaction.state.max.bytes'),
    sharePercent: config.get('naru.principal.share.percent'),
  }
}
