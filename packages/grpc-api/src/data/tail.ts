/** `Tail`: the records of a topic as they come. */

import type { Client, ReadBudget } from '@naru/client'
import type { MetadataImage } from '@naru/metadata'
import type { StoredRecord } from '@naru/records'
import { knownTopic, wrongPartitions } from '../calls/known-cluster.ts'
import { invalidField, Refused } from '../calls/refused.ts'
import { portionsOf } from './portions.ts'
import { isolationFrom, type PositionMessage, positionFrom } from './position.ts'

export interface TailRequest {
  readonly topic: string
  readonly partitions: readonly number[]
  readonly position?: PositionMessage | null
  readonly untilEnd: boolean
  readonly limit: string
  readonly isolation: string
  readonly nextOffsets: Readonly<Record<string, string>>
}

export async function* tail(
  { client, image }: { readonly client: Client; readonly image: MetadataImage },
  request: TailRequest,
  {
    signal,
    fetchBytes,
    budget,
  }: { readonly signal: AbortSignal; readonly fetchBytes: number; readonly budget: ReadBudget },
): AsyncGenerator<object> {
  const { topic, untilEnd, isolation, nextOffsets } = request
  const from = positionFrom(request.position, 'position')
  let left = BigInt(request.limit)
  const known = knownTopic(image, topic, 'topic')
  const missing = known instanceof Refused ? known : wrongPartitions(known, request.partitions)
  if (missing !== undefined) return yield missing
  if (left < 0n) return yield invalidField('limit', 'It is 0 or more')
  if (from instanceof Refused) return yield from
  const isReadCommitted = isolationFrom(isolation)
  if (isReadCommitted instanceof Refused) return yield isReadCommitted
  if (Object.values(nextOffsets).some((offset) => offset.startsWith('-'))) {
    return yield invalidField('next_offsets', 'An offset is 0 or more')
  }
  if (left === 0n) left = BigInt(Number.MAX_SAFE_INTEGER)
  const partitions = request.partitions.length > 0 ? request.partitions : undefined
  const begin = await client.offsets(topic, from, partitions)
  for (const partition of begin.keys()) {
    const next = nextOffsets[partition]
    if (next !== undefined) begin.set(partition, BigInt(next))
  }
  yield { nextOffsets: [...begin].map(([key, value]) => ({ key, value })) }
  const batches = client.consumeBatches(topic, {
    ...{ from: begin, partitions: [...begin.keys()], untilEnd, signal },
    fetchBytes,
    isReadCommitted,
    budget,
  })
  for await (const { partition, records } of batches) {
    for (const portion of portionsOf(records)) {
      const taken = portion.records.slice(0, Number(left))
      const next = (taken.at(-1) as StoredRecord).offset + 1n
      yield {
        batch: { topic, partition, records: taken },
        nextOffsets: [{ key: partition, value: next }],
      }
      left -= BigInt(taken.length)
      if (left === 0n) return
    }
  }
}
