import type { PartitionView, TopicPartition, TopicView } from '@naru/client'
import { isInternalTopic } from '@naru/model'
import { pathOf, type Resource } from './resources.ts'

type Partition = TopicView['partitions'][number]

export function partitionPath({ topic, partition }: TopicPartition): string {
  return pathOf('topics', topic, 'partitions', partition)
}

export function sizeOf({ partitions }: TopicView) {
  return { partitions: partitions.length, replicas: partitions[0]?.replicas.length ?? 0 }
}

export function topicResource(name: string, size: ReturnType<typeof sizeOf>): Resource {
  const path = pathOf('topics', name)
  return {
    path,
    fields: {
      topic_name: name,
      is_internal: isInternalTopic(name),
      replication_factor: size.replicas,
      partitions_count: size.partitions,
      authorized_operations: [],
    },
    links: {
      partitions: `${path}/partitions`,
      configs: `${path}/configs`,
      partition_reassignments: `${path}/partitions/-/reassignment`,
    },
  }
}

export function partitionResource(topic: string, { partition, leader }: Partition): Resource {
  const path = partitionPath({ topic, partition })
  return {
    path,
    fields: { topic_name: topic, partition_id: partition },
    links: {
      leader: leader < 0 ? undefined : `${path}/replicas/${leader}`,
      replicas: `${path}/replicas`,
      reassignment: `${path}/reassignment`,
    },
  }
}

export function replicaResources(
  topic: string,
  { partition, leader, replicas, isr }: Partition,
): Resource[] {
  return replicas.map((broker) => ({
    path: `${partitionPath({ topic, partition })}/replicas/${broker}`,
    fields: {
      topic_name: topic,
      partition_id: partition,
      broker_id: broker,
      is_leader: broker === leader,
      is_in_sync: isr.includes(broker),
    },
    links: { broker: pathOf('brokers', broker) },
  }))
}

export function reassignmentResources(partitions: readonly PartitionView[]): Resource[] {
  return partitions
    .filter(({ adding, removing }) => adding.length + removing.length > 0)
    .map((view) => ({
      path: `${partitionPath(view)}/reassignment`,
      fields: {
        topic_name: view.topic,
        partition_id: view.partition,
        adding_replicas: view.adding,
        removing_replicas: view.removing,
      },
      links: { replicas: `${partitionPath(view)}/replicas` },
    }))
}
