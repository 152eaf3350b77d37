/** Reads and compares the logs of either cluster. */
import type { Client, Position, TopicPartition } from '@naru/client'
import type { Record } from '@naru/records'
import { type Mirror, partitionsOf } from './mirror.ts'
import { type Link, partitionKey } from './store.ts'

export type Offsets = ReadonlyMap<number, bigint>

export async function offsetOf(
  client: Client,
  { topic, partition }: TopicPartition,
  position: Position,
): Promise<bigint> {
  return (await client.offsets(topic, position, [partition])).get(partition) as bigint
}

/** The next source offset that each partition will copy, if it is known. */
export async function copiedUpTo({ definition, context }: Mirror, link: Link): Promise<Offsets> {
  const partitions = partitionsOf(link)
  if (definition.mode === 'preserve')
    return context.target.offsets(link.topic, 'latest', partitions)
  return new Map(
    partitions.flatMap((partition) => {
      const checkpoint = context.store.checkpoints.get(partitionKey(link, partition))
      return checkpoint === undefined ? [] : [[partition, BigInt(checkpoint.offset)] as const]
    }),
  )
}

export function isSameRecord(a: Record, b: Record): boolean {
  return (
    a.timestamp === b.timestamp &&
    isSameBytes(a.key, b.key) &&
    isSameBytes(a.value, b.value) &&
    a.headers.length === b.headers.length &&
    a.headers.every(
      ({ key, value }, i) => key === b.headers[i]?.key && isSameBytes(value, b.headers[i].value),
    )
  )
}

function isSameBytes(a: Buffer | null, b: Buffer | null): boolean {
  return a === null || b === null ? a === b : a.equals(b)
}
