import type { AppendedBatch, ProducerEntry } from './producer-entry.ts'

/** Positions of the fields of an entry, which its batches follow. */
const field = {
  producerId: 0,
  lastTimestamp: 8,
  transactionFirstOffset: 16,
  coordinatorEpoch: 24,
  epoch: 28,
  batchCount: 30,
} as const
const headerBytes = 32

const batchField = { baseSequence: 0, lastSequence: 4, lastOffset: 8, timestamp: 16 } as const
const batchBytes = 24

/** The layout never leaves the process, so it has the byte order of common hardware. */
const littleEndian = true

export function packedBytes(batchCount: number): number {
  return headerBytes + batchCount * batchBytes
}

export function producerIdAt(view: DataView, position: number): bigint {
  return view.getBigInt64(position + field.producerId, littleEndian)
}

export function entryBytesAt(view: DataView, position: number): number {
  return packedBytes(view.getUint8(position + field.batchCount))
}

/** Accesses a producer's entry in place, in a page of a `ProducerTable`. */
export class PackedEntry implements ProducerEntry {
  readonly #view: DataView
  readonly #position: number

  constructor(view: DataView, position: number) {
    this.#view = view
    this.#position = position
  }

  get producerId(): bigint {
    return producerIdAt(this.#view, this.#position)
  }

  get epoch(): number {
    return this.#view.getInt16(this.#position + field.epoch, littleEndian)
  }

  set epoch(epoch: number) {
    this.#view.setInt16(this.#position + field.epoch, epoch, littleEndian)
  }

  get lastTimestamp(): bigint {
    return this.#view.getBigInt64(this.#position + field.lastTimestamp, littleEndian)
  }

  set lastTimestamp(timestamp: bigint) {
    this.#view.setBigInt64(this.#position + field.lastTimestamp, timestamp, littleEndian)
  }

  get coordinatorEpoch(): number {
    return this.#view.getInt32(this.#position + field.coordinatorEpoch, littleEndian)
  }

  set coordinatorEpoch(epoch: number) {
    this.#view.setInt32(this.#position + field.coordinatorEpoch, epoch, littleEndian)
  }

  get transactionFirstOffset(): bigint | undefined {
    const position = this.#position + field.transactionFirstOffset
    const offset = this.#view.getBigInt64(position, littleEndian)
    return offset < 0n ? undefined : offset
  }

  set transactionFirstOffset(offset: bigint | undefined) {
    const position = this.#position + field.transactionFirstOffset
    this.#view.setBigInt64(position, offset ?? -1n, littleEndian)
  }

  get batchCount(): number {
    return this.#view.getUint8(this.#position + field.batchCount)
  }

  get batches(): AppendedBatch[] {
    const batches: AppendedBatch[] = []
    for (let index = 0; index < this.batchCount; index++) batches.push(this.batchAt(index))
    return batches
  }

  /** The last sequence of the latest batch. Undefined without batches. */
  get lastSequence(): number | undefined {
    if (this.batchCount === 0) return undefined
    const position = this.#positionOf(this.batchCount - 1)
    return this.#view.getInt32(position + batchField.lastSequence, littleEndian)
  }

  /** The last offset of the latest batch. Undefined without batches. */
  get lastOffset(): bigint | undefined {
    if (this.batchCount === 0) return undefined
    const position = this.#positionOf(this.batchCount - 1)
    return this.#view.getBigInt64(position + batchField.lastOffset, littleEndian)
  }

  findBatch(baseSequence: number, lastSequence: number): AppendedBatch | undefined {
    const view = this.#view
    for (let index = 0; index < this.batchCount; index++) {
      const position = this.#positionOf(index)
      const isMatch =
        view.getInt32(position + batchField.baseSequence, littleEndian) === baseSequence &&
        view.getInt32(position + batchField.lastSequence, littleEndian) === lastSequence
      if (isMatch) return this.batchAt(index)
    }
    return undefined
  }

  batchAt(index: number): AppendedBatch {
    const view = this.#view
    const position = this.#positionOf(index)
    const baseSequence = view.getInt32(position + batchField.baseSequence, littleEndian)
    const lastSequence = view.getInt32(position + batchField.lastSequence, littleEndian)
    const lastOffset = view.getBigInt64(position + batchField.lastOffset, littleEndian)
    // Offsets and sequences advance together, and sequences wrap around at 2^31.
    const baseOffset = lastOffset - BigInt((lastSequence - baseSequence) & 0x7fffffff)
    const timestamp = view.getBigInt64(position + batchField.timestamp, littleEndian)
    return { baseSequence, lastSequence, baseOffset, lastOffset, timestamp }
  }

  setBatch(index: number, batch: Omit<AppendedBatch, 'baseOffset'>): void {
    const view = this.#view
    const position = this.#positionOf(index)
    view.setInt32(position + batchField.baseSequence, batch.baseSequence, littleEndian)
    view.setInt32(position + batchField.lastSequence, batch.lastSequence, littleEndian)
    view.setBigInt64(position + batchField.lastOffset, batch.lastOffset, littleEndian)
    view.setBigInt64(position + batchField.timestamp, batch.timestamp, littleEndian)
  }

  /** Discards the oldest batch. The caller must then set the last one. */
  shiftBatches(): void {
    const view = this.#view
    const end = this.#positionOf(this.batchCount - 1)
    for (let position = this.#positionOf(0); position < end; position += 4)
      view.setInt32(position, view.getInt32(position + batchBytes, littleEndian), littleEndian)
  }

  /** Writes the fields that determine the layout of a page. Only the page may call this. */
  place(producerId: bigint, batchCount: number): void {
    this.#view.setBigInt64(this.#position + field.producerId, producerId, littleEndian)
    this.#view.setUint8(this.#position + field.batchCount, batchCount)
  }

  #positionOf(index: number): number {
    return this.#position + packedBytes(index)
  }
}
