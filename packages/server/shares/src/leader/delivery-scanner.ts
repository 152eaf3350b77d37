import { deliverAtHeader } from '@naru/model'
import { type BatchHeader, RecordScanner, recordFields } from '@naru/records'

const deliverAtKey = Buffer.from(deliverAtHeader)
/** The bytes of a field that a `FieldObserver` sees at once. */
const observedBytes = 17
const timePattern = /^(\d{1,16})(\.\d*)?$/
const fnvOffsetBasis = 0x811c9dc5 | 0
const fnvPrime = 0x01000193
const murmurFactor = 0x5bd1e995

/** What the delivery of a record depends on. Valid during the callback only. */
export interface DeliveryFields {
  readonly offset: bigint
  /**
   * Null without a key. Records with the same hash wait for each other, so the hash has 53 bits,
   * which makes a collision unlikely even among a million keys.
   */
  readonly keyHash: number | null
  /** The time in the last `deliverAtHeader`. NaN if malformed, and undefined without one. */
  readonly deliverAtMs: number | undefined
}

/**
 * Extracts from each record of a batch what decides when a share group may deliver it: the hash of
 * its key, and its delivery time. The batch may arrive in chunks, and no field is buffered.
 */
export class DeliveryScanner extends RecordScanner {
  readonly #fields: FieldReader

  constructor(header: BatchHeader, visit: (record: DeliveryFields) => void) {
    const fields = new FieldReader()
    super(
      header.recordCount,
      ({ offsetDelta }) => {
        fields.offset = header.baseOffset + BigInt(offsetDelta)
        visit(fields)
      },
      fields,
    )
    this.#fields = fields
  }

  override write(chunk: Buffer): void {
    this.#fields.continueField(chunk, 0)
    super.write(chunk)
  }
}

class FieldReader implements DeliveryFields {
  offset = 0n
  deliverAtMs: number | undefined
  #hasKey = false
  #lowHash = 0
  #highHash = 0
  #isInKey = false
  /** The unread bytes of the key or header key that the previous chunk ended in. */
  #remainingBytes = 0
  #isDeliverAtHeader = false

  get keyHash(): number | null {
    return this.#hasKey ? (this.#highHash >>> 11) * 2 ** 32 + (this.#lowHash >>> 0) : null
  }

  onField(field: number, bytes: Buffer, start: number, length: number): void {
    this.#isInKey = field === recordFields.key
    this.#remainingBytes = 0
    if (this.#isInKey) {
      this.#hasKey = length >= 0
      this.#lowHash = this.#highHash = fnvOffsetBasis
      this.#remainingBytes = Math.max(0, length)
    } else if (field === recordFields.headerKey) {
      this.#isDeliverAtHeader = length === deliverAtKey.length
      if (this.#isDeliverAtHeader) this.#remainingBytes = length
    } else if (field === recordFields.headerValue && this.#isDeliverAtHeader) {
      const text = bytes.toString('latin1', start, start + Math.min(length, observedBytes))
      const [, whole, fraction] = timePattern.exec(text) ?? []
      // Only the start of a long fraction is seen, so any fraction is rounded up.
      this.deliverAtMs = Number(whole) + (fraction === undefined ? 0 : 1)
    }
    this.continueField(bytes, start)
  }

  onRecord(): void {
    this.deliverAtMs = undefined
  }

  continueField(bytes: Buffer, start: number): void {
    const end = Math.min(bytes.length, start + this.#remainingBytes)
    if (end <= start) return
    if (this.#isInKey) {
      // FNV-1a, and the mixing step of MurmurHash2. The hashes are stored, and must not change.
      let [low, high] = [this.#lowHash, this.#highHash]
      for (let i = start; i < end; i++) {
        low = Math.imul(low ^ (bytes[i] as number), fnvPrime)
        high = Math.imul(high ^ (high >>> 15) ^ (bytes[i] as number), murmurFactor)
      }
      this.#lowHash = low
      this.#highHash = high
    } else {
      const from = deliverAtKey.length - this.#remainingBytes
      this.#isDeliverAtHeader &&=
        bytes.compare(deliverAtKey, from, from + end - start, start, end) === 0
    }
    this.#remainingBytes -= end - start
  }
}
