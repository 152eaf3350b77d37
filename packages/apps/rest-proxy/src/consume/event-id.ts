/** An event id is the whole state of a stream: `TOPIC_ID:PARTITION=OFFSET,PARTITION=OFFSET`. */
import { HttpError } from '@naru/service-kit'
import { toInt64 } from '../http/shapes.ts'
import type { ReadPosition } from './record-reader.ts'

/** Keeps an id within Node's limit of 16 KiB for request headers. */
export const maxStreamPartitions = 512

export function formatEventId(topicId: string, positions: readonly ReadPosition[]): string {
  return `${topicId}:${positions.map(({ partition, offset }) => `${partition}=${offset}`)}`
}

export function parseEventId(id: string): { topicId: string; offsets: Map<number, bigint> } {
  const [, topicId, list] = /^([\w-]+):(\d{1,9}=\d+(?:,\d{1,9}=\d+)*)$/.exec(id) ?? []
  if (topicId === undefined || list === undefined)
    throw new HttpError(400, `Last-Event-ID must be the id of an event, got ${id.slice(0, 80)}`)
  const offsets = new Map<number, bigint>()
  for (const [partition, offset] of list.split(',').map((entry) => entry.split('=')))
    offsets.set(Number(partition), toInt64('An offset of Last-Event-ID', offset))
  return { topicId, offsets }
}
