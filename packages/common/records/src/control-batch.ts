/** Transaction markers: control batches with one record, which commits or aborts (KIP-98). */
import { attributeBits } from './attributes.ts'
import { type BatchHeader, completeBatch, readBatchHeader } from './batch-header.ts'
import { encodeBatch, recordsOf } from './record-batch.ts'

export interface ProducerIdAndEpoch {
  readonly producerId: bigint
  readonly producerEpoch: number
}

/** The content of a marker's control record. */
export interface ControlRecord {
  readonly isCommit: boolean
  readonly coordinatorEpoch: number
}

export interface TransactionMarker extends ProducerIdAndEpoch, ControlRecord {
  /** From version 2, the marker's epoch is above that of its transaction (KIP-890). Not stored. */
  readonly transactionVersion: number
}

/** The offsets from the first record of a transaction to its marker, inclusive. */
export interface TransactionRange {
  readonly producerId: bigint
  readonly firstOffset: bigint
  readonly lastOffset: bigint
}

/**
 * Written when the mirroring of a topic ends and it becomes writable. The marker tells replicas
 * that the producer ids before it are those of the source cluster, and must not be confused with
 * this cluster's. Consumers see an abort marker without a transaction. The id is never allocated.
 */
export const producerResetMarker: ProducerIdAndEpoch & ControlRecord = {
  producerId: (1n << 62n) - 1n,
  producerEpoch: 0,
  isCommit: false,
  coordinatorEpoch: 0,
}

const controlTypes = { abort: 0, commit: 1 }
/** Key and value both start with an int16 version, which is 0. */
const keyBytes = 4
const valueBytes = 6

export function encodeMarker(
  { producerId, producerEpoch, isCommit, coordinatorEpoch }: ProducerIdAndEpoch & ControlRecord,
  timestamp: bigint,
): Buffer {
  const key = Buffer.alloc(keyBytes)
  key.writeInt16BE(isCommit ? controlTypes.commit : controlTypes.abort, 2)
  const value = Buffer.alloc(valueBytes)
  value.writeInt32BE(coordinatorEpoch, 2)
  const batch = encodeBatch([{ key, value, headers: [], timestamp }], { producerId, producerEpoch })
  const attributes = attributeBits.transactional | attributeBits.control
  return completeBatch(batch, { ...readBatchHeader(batch), attributes })
}

/** Reads a control batch. Returns undefined unless it is a transaction marker. */
export function decodeMarker(batch: Buffer, header: BatchHeader): ControlRecord | undefined {
  const { key, value } = recordsOf(batch, header)[0] ?? {}
  if (!key || !value || key.length < keyBytes || value.length < valueBytes) return undefined
  const type = key.readUInt16BE(2)
  if (type > controlTypes.commit) return undefined
  return { isCommit: type === controlTypes.commit, coordinatorEpoch: value.readInt32BE(2) }
}
