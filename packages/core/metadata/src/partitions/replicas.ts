/** Inputs to partition changes: broker states and topic configs. */
import { type Impairment, type NodeId, resourceTypes, type TopicConfigName } from '@naru/model'
import { impairmentOf } from '../brokers/demotions.ts'
import { shareHost } from '../brokers/hosts.ts'
import type { ControllerSettings } from '../controller-settings.ts'
import { type BrokerImage, configKey, type MetadataImage } from '../image.ts'
import type { PartitionImage } from '../partition-image.ts'
import { topicDefault } from '../settings/broker-settings.ts'
import type { ChangeContext, ReplicaActivity } from './partition-change.ts'

/** Whether the broker may be assigned replicas and elected leader. */
export function isActive(broker: BrokerImage): boolean {
  return !broker.isFenced && !broker.isShuttingDown
}

/** `broker`, if given, overrides that broker's state in the image. */
export function changeContext(
  image: MetadataImage,
  topic: string,
  options: { settings: ControllerSettings; broker?: BrokerImage | undefined },
): ChangeContext {
  const { settings, broker: changed } = options
  return {
    // Lazy, because fencing a broker creates a context for every topic.
    get minIsrSetting() {
      return Number(topicSetting(image, topic, { name: 'min.insync.replicas', settings }))
    },
    activityOf(partition, nodeId) {
      const broker = changed?.nodeId === nodeId ? changed : image.brokers.get(nodeId)
      return activityOf(broker, partition)
    },
    impairmentOf:
      image.demotions.size === 0
        ? undefined
        : (partition, nodeId) => replicaImpairment(image, partition, nodeId),
    firstLeaderEpoch: image.history?.firstLeaderEpoch ?? 0,
    shareHost: (a, b) => shareHost(image, a, b),
  }
}

function activityOf(broker: BrokerImage | undefined, partition: PartitionImage): ReplicaActivity {
  if (broker === undefined || broker.isFenced) return 'inactive'
  if (!isDirectoryOnline(broker, partition)) return 'inactive'
  return broker.isShuttingDown ? 'stopping' : 'active'
}

export function isDirectoryOnline(broker: BrokerImage, partition: PartitionImage): boolean {
  const directory = directoryOf(partition, broker.nodeId) ?? ''
  return broker.directories.includes(directory) && !broker.offlineDirectories.includes(directory)
}

/** Whether the broker and the directory of a replica are online. */
export function isAvailable(
  image: MetadataImage,
  partition: PartitionImage,
  nodeId: NodeId,
): boolean {
  const broker = image.brokers.get(nodeId)
  return broker !== undefined && isActive(broker) && isDirectoryOnline(broker, partition)
}

export function replicaImpairment(
  image: MetadataImage,
  partition: PartitionImage,
  nodeId: NodeId,
): Impairment {
  return impairmentOf(image, nodeId, directoryOf(partition, nodeId))
}

/** The log directory of a broker's replica. */
export function directoryOf(partition: PartitionImage, nodeId: NodeId): string | undefined {
  return partition.directories[partition.replicas.indexOf(nodeId)]
}

/** The effective value of a topic config: the topic's override, else the controller's default. */
export function topicSetting(
  image: MetadataImage,
  topic: string,
  { name, settings }: { name: TopicConfigName; settings: ControllerSettings },
): string {
  const override = image.configs.get(configKey(resourceTypes.topic, topic))?.get(name)
  return override ?? topicDefault(image, name, settings)
}
