/** Builds `naru.v1.Topic` and `naru.v1.Broker` from the metadata image. */
import type { BrokerImage, TopicImage } from '@naru/metadata'
import { isInternalTopic, type NodeId } from '@naru/model'
import type { Broker, Partition, Topic } from '@naru/proto/v1'
import { grpcAddressOf, kafkaListenersOf } from '../broker-addresses.ts'

export function topicMessage({ name, topicId, partitions }: TopicImage): Topic {
  return {
    name,
    topicId,
    isInternal: isInternalTopic(name),
    partitions: partitions.map(({ partition, leader, leaderEpoch, replicas, isr }): Partition => {
      const fields = { partition, leaderEpoch, replicaIds: replicas, isrIds: isr }
      return { ...fields, leaderId: nodeIdOf(leader) }
    }),
  }
}

export function brokerMessage(broker: BrokerImage, listener: string): Broker {
  const { nodeId, rack, isFenced } = broker
  return {
    nodeId,
    isFenced,
    rack: rack ?? '',
    grpcAddress: grpcAddressOf(broker, listener),
    kafkaListeners: kafkaListenersOf(broker),
  }
}

/** Returns undefined for a negative id (no node). */
export function nodeIdOf(nodeId: NodeId): NodeId | undefined {
  return nodeId < 0 ? undefined : nodeId
}
