import type { Partitions } from '@naru/group-coordinator'
import { type KafkaError, kafkaErrors } from '@naru/model'

export function toErrorCode(error: KafkaError | undefined): number {
  return (error ?? kafkaErrors.NONE).code
}

/** Formats a client host as Kafka does, like Java's `InetAddress.toString()` without a hostname. */
export function memberHost(clientHost: string): string {
  return `/${clientHost}`
}

export function partitionLists(partitions: Partitions) {
  return [...partitions].map(([topicId, numbers]) => {
    return { topicId, partitions: [...numbers].sort((a, b) => a - b) }
  })
}
