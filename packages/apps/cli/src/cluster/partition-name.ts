import { usageError } from '@naru/cli-kit'
import { checkPartition, requireTopic } from '@naru/cli-kit/client'
import type { Client, TopicPartition, TopicSelection } from '@naru/client'

/** Parses `orders:0` or `orders/0`. Topic names cannot contain either separator. */
export function parsePartition(text: string): TopicPartition {
  const match = /^([^:/]+)[:/](\d{1,9})$/.exec(text)
  if (match !== null) return { topic: match[1] as string, partition: Number(match[2]) }
  throw usageError(`Partition must be TOPIC:NUMBER, such as orders:0, got "${text}"`)
}

/** Accumulating parser for a variadic partition argument. */
export function collectPartitions(text: string, previous: readonly TopicPartition[] = []) {
  return [...previous, parsePartition(text)]
}

/** Accumulating parser for a topic (`orders`) or a single partition (`orders:0`). */
export function collectTopicSelections(
  text: string,
  previous: readonly TopicSelection[] = [],
): TopicSelection[] {
  if (!/[:/]/.test(text)) return [...previous, { topic: text }]
  const { topic, partition } = parsePartition(text)
  const others = previous.filter((entry) => entry.topic !== topic || entry.partitions === undefined)
  const existing = previous.find((entry) => entry.topic === topic && entry.partitions !== undefined)
  return [...others, { topic, partitions: [...(existing?.partitions ?? []), { partition }] }]
}

/** Throws if the partition does not exist. */
export async function requirePartition(
  client: Client,
  { topic, partition }: TopicPartition,
  operation: string,
): Promise<void> {
  checkPartition(await requireTopic(client, topic, operation), partition, operation)
}
