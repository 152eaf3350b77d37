import type { Client, TopicPartition, TopicView } from '@naru/client'
import { validateTopicName } from '@naru/model'
import { HttpError } from '@naru/service-kit'
import { codes } from './errors.ts'

/** Fetches current metadata. Never creates the topic. */
export async function requireTopic({ admin }: Client, name: string): Promise<TopicView> {
  const topic = validateTopicName(name) ? undefined : await admin.findTopic(name)
  if (topic === undefined) throw new HttpError(codes.topicNotFound, `Topic ${name} not found`)
  return topic
}

export function requirePartition({ name, partitions }: TopicView, index: number) {
  const partition = partitions[index]
  if (partition !== undefined) return partition
  throw new HttpError(codes.partitionNotFound, `Topic ${name} has no partition ${index}`)
}

export async function requirePartitions(
  client: Client,
  partitions: readonly TopicPartition[],
): Promise<void> {
  for (const [name, entries] of Map.groupBy(partitions, ({ topic }) => topic)) {
    const topic = await requireTopic(client, name)
    for (const { partition } of entries) requirePartition(topic, partition)
  }
}
