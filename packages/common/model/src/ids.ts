/** Broker or controller id (`node.id`), 0 or greater. */
export type NodeId = number

/** A topic UUID (KIP-516) in Kafka's text form, 22 base64url characters. 16 bytes on the wire. */
export type TopicId = string

export const zeroTopicId: TopicId = 'AAAAAAAAAAAAAAAAAAAAAA'

/** A partition of a topic. Partitions are numbered from 0. */
export interface TopicPartition {
  readonly topic: string
  readonly partition: number
}

/** Formats a partition as a map key or directory name: `orders-3`. */
export function topicPartitionKey(topic: string, partition: number): string {
  return `${topic}-${partition}`
}

export function topicIdToBytes(id: TopicId): Buffer {
  return Buffer.from(id, 'base64url')
}

export function topicIdFromBytes(bytes: Uint8Array): TopicId {
  return Buffer.from(bytes.buffer, bytes.byteOffset, 16).toString('base64url')
}
