import { type BrokerConfig, resolveConfig } from '@naru/broker'
import { supportedFeatures } from '@naru/metadata'
import type { ClusterNode, NodeEnvironment } from '../cluster/cluster-node.ts'
import type { Machine } from './data-disk.ts'
import { locationOf, type ReplicationOptions } from './replication-options.ts'

export const kafkaPort = 9092
/** Whole brokers run the current release. The cluster simulation covers upgrades. */
export const brokerFeatures = supportedFeatures

export function brokerConfig(
  { id, host }: ClusterNode,
  { metadataDisk, disks }: Machine,
  {
    addresses,
    options,
    dataOptions,
  }: NodeEnvironment & { readonly dataOptions: ReplicationOptions },
): BrokerConfig {
  const servers = addresses.map(({ host, port }) => `${host}:${port}`)
  const voters = servers.slice(0, options.voters).map((server, index) => `${index + 1}@${server}`)
  const role = id <= options.voters ? 'controller' : 'broker'
  const roles = dataOptions.hasDedicatedControllers === true ? role : ''
  const { hostId, shardId } = locationOf(id, dataOptions)
  const settings = {
    'node.id': id,
    'naru.host.id': hostId,
    'naru.shard.id': shardId,
    'process.roles': roles,
    listeners: roles === 'controller' ? '' : `PLAINTEXT://${host}:${kafkaPort}`,
    'naru.internal.listeners': servers[id - 1],
    'controller.quorum.voters': voters,
    'controller.quorum.bootstrap.servers': servers,
    'controller.quorum.election.timeout.ms': options.electionTimeoutMs,
    'metadata.log.dir': metadataDisk.path,
    'log.dirs': roles === 'controller' ? '' : disks.map(({ path }) => path),
    'log.index.interval.bytes': 500,
    'log.segment.delete.delay.ms': 50,
    // The simulations of logs and coordinators cover compaction.
    'log.cleaner.enable': false,
    // Writing megabytes of ballast would dominate a run.
    'naru.log.dir.reserved.bytes': 0,
    'naru.log.max.open.files': 50,
    'naru.journal.files.max': 6,
    'replica.lag.time.max.ms': dataOptions.maxLagMs,
    'replica.high.watermark.checkpoint.interval.ms': 500,
    'min.insync.replicas': 2,
    'auto.create.topics.enable': false,
    'offsets.topic.num.partitions': 2,
    'offsets.topic.replication.factor': 3,
    'offsets.commit.timeout.ms': 800,
    'group.initial.rebalance.delay.ms': 100,
    'group.min.session.timeout.ms': 1,
    ...dataOptions.brokerSettings,
  }
  const config = resolveConfig(
    Object.entries(settings).map(([name, value]) => ({
      name,
      value: String(value),
      where: 'simulator',
    })),
  )
  // Below the configurable minimum, so that short runs roll segments.
  const topicDefaults = new Map(config.topicDefaults).set(
    'segment.bytes',
    String(dataOptions.segmentBytes),
  )
  return { ...config, topicDefaults }
}
