import type { Gap, OpenTransaction } from '@naru/client'
import type * as v1 from '@naru/proto/v1'

const kinds = {
  deleted: 'GAP_KIND_DELETED',
  truncated: 'GAP_KIND_TRUNCATED',
  recreated: 'GAP_KIND_RECREATED',
} as const

export function gapMessage({ topic, partition, kind, offset, nextOffset }: Gap): v1.Gap {
  return {
    topic,
    partition,
    kind: kinds[kind],
    offset: String(offset),
    nextOffset: String(nextOffset),
  }
}

export function openTransactionMessage(open: OpenTransaction): v1.OpenTransaction {
  return {
    topic: open.topic,
    partition: open.partition,
    lastStableOffset: String(open.lastStableOffset),
    highWatermark: String(open.highWatermark),
  }
}
