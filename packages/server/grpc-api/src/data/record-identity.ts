/**
 * Lets a client refer to a record across streams. An offset is not enough, because a truncation or
 * a recreated topic gives it to another record. But in one topic, as known by its id, the leader of
 * one epoch writes each offset only once (KIP-101).
 */
import type { RecordIdentity } from '@naru/client/internal'

type RecordId = Omit<RecordIdentity, 'topic'>

const recordIdPattern = /^([\w-]{1,36}):(\d{1,9}):(\d{1,9}):(\d{1,18})$/

/** `ConsumedBatch.origin` */
export function originOf(topicId: string | undefined, leaderEpoch: number): string {
  return topicId === undefined || leaderEpoch < 0 ? '' : `${topicId}:${leaderEpoch}`
}

/** `Delivery.record_id` */
export function formatRecordId({ topicId, leaderEpoch, partition, offset }: RecordId): string {
  const origin = originOf(topicId, leaderEpoch)
  return origin && `${origin}:${partition}:${offset}`
}

export function parseRecordId(text: string): RecordId | undefined {
  const [, topicId, epoch, partition, offset] = recordIdPattern.exec(text) ?? []
  if (topicId === undefined || offset === undefined) return undefined
  return {
    topicId,
    leaderEpoch: Number(epoch),
    partition: Number(partition),
    offset: BigInt(offset),
  }
}
