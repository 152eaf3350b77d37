/**
 * Reads the records of a repartition topic that are not blocks: progress records, and the rows that
 * releases up to 10996fde5 have left there. Such a row has its stamp (progress.ts) and its origin
 * in headers.
 */
import type { InputRecord } from './ports.ts'
import { readStamp } from './progress.ts'
import { noChannel, type StoredRow } from './row-block.ts'

const originKey = 'naru.src'
/** The value is the ID of the topic, the partition, and the offset as a double. */
const layout = { partition: 4, offset: 8, size: 16 }

export interface SingleRecord extends StoredRow {
  readonly channel: number
  /** Set only in a progress record. */
  readonly position: bigint | undefined
}

export function singleRecordOf(record: InputRecord): SingleRecord {
  const stamped = readStamp(record)
  const { offset, key, value, timestamp, headers } = stamped ?? record
  const at = headers.findLastIndex((header) => header.key === originKey)
  const data = headers[at]?.value
  const origin = data?.length === layout.size ? data : undefined
  return {
    offset,
    index: 0,
    timestamp: Number(timestamp),
    mergeTime: stamped?.mergeTime,
    time: stamped?.time,
    originTopic: origin?.readUInt32BE(0) ?? -1,
    originPartition: origin?.readUInt32BE(layout.partition) ?? 0,
    originOffset: origin?.readDoubleBE(layout.offset) ?? 0,
    key,
    value,
    headers: at < 0 ? headers : headers.toSpliced(at, 1),
    channel: stamped?.channel ?? noChannel,
    position: stamped?.position,
  }
}
