import { DecodeError } from '@naru/base'
import { VarintCursor } from './varint-cursor.ts'

/** Valid during the callback only: the same object describes every record. */
export interface ScannedRecord {
  readonly index: number
  /** The size of the record, without the field that holds it. */
  readonly length: number
  readonly offsetDelta: number
  /** The timestamp delta, which is exact up to 2^53. */
  readonly timestampDelta: number
  readonly hasKey: boolean
  readonly headerCount: number
}

/**
 * The states of the parser. A *step* reads a few short fields, and then skips at most one of
 * unbounded length. It thus needs only `maxStepBytes` at once, wherever the chunks end.
 */
const steps = { key: 0, value: 1, headerCount: 2, headerKey: 3, headerValue: 4 }
/** The values of `field` in a {@link FieldObserver}. */
export const recordFields: Readonly<Omit<typeof steps, 'headerCount'>> = steps

/** Sees the start of each key, value, header key and header value, in the order of the record. */
export interface FieldObserver {
  /**
   * `length` is negative for null. The first `observedBytes` of the field are in `bytes` from
   * `start` on, unless the batch is truncated.
   */
  onField(field: number, bytes: Buffer, start: number, length: number): void
  /** Called after the last field of a record. */
  onRecord(index: number): void
}

/** Enough for a schema GUID, and for the name of its header. */
const observedBytes = 17
/** The longest step: length, attributes, timestamp delta, offset delta, key length and prefix. */
const maxStepBytes = 5 + 1 + 10 + 5 + 5 + observedBytes
const empty = Buffer.alloc(0)

/**
 * Parses uncompressed records from chunks that may end anywhere. Keys, values and headers are
 * skipped, so it needs constant memory and allocates nothing per record. Throws DecodeError unless
 * the input is exactly `recordCount` well-formed records.
 */
export class RecordScanner implements ScannedRecord {
  index = 0
  length = 0
  offsetDelta = 0
  timestampDelta = 0
  hasKey = false
  headerCount = 0
  readonly #recordCount: number
  readonly #visit: (record: ScannedRecord) => void
  readonly #observer: FieldObserver | undefined
  #step = steps.key
  #headersLeft = 0
  /** The unparsed end of the previous chunk. The positions below count from its start. */
  #rest: Buffer = empty
  #position = 0
  #recordEnd = 0

  constructor(
    recordCount: number,
    visit: (record: ScannedRecord) => void,
    observer?: FieldObserver,
  ) {
    this.#observer = observer
    this.#recordCount = recordCount
    this.#visit = visit
  }

  write(chunk: Buffer): void {
    this.#scan(chunk, maxStepBytes)
  }

  end(chunk: Buffer = empty): void {
    this.#scan(chunk, 0)
    if (this.#position > 0)
      throw new DecodeError(`The last record is truncated by at least ${this.#position} bytes`)
    if (this.index < this.#recordCount) throw this.#error('is truncated')
  }

  #scan(chunk: Buffer, lookaheadBytes: number): void {
    const bytes = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk])
    const cursor = new VarintCursor(bytes, this.#position)
    const limit = bytes.length - lookaheadBytes
    while (cursor.position < limit) {
      if (this.#step === steps.key) this.#readKey(cursor)
      else if (this.#step === steps.value) this.#skipField(cursor, steps.headerCount)
      else this.#readHeaders(cursor)
    }
    const consumed = Math.min(cursor.position, bytes.length)
    this.#rest = consumed === bytes.length ? empty : bytes.subarray(consumed)
    this.#position = cursor.position - consumed
    this.#recordEnd -= consumed
  }

  #readKey(cursor: VarintCursor): void {
    if (this.index === this.#recordCount) throw this.#error('exceeds the record count')
    this.length = cursor.varint()
    this.#recordEnd = cursor.position + this.length
    cursor.position++
    this.timestampDelta = cursor.varlong()
    this.offsetDelta = cursor.varint()
    this.hasKey = this.#skipField(cursor, steps.value)
  }

  #readHeaders(cursor: VarintCursor): void {
    if (this.#step === steps.headerKey) {
      if (!this.#skipField(cursor, steps.headerValue)) throw this.#error('has a null header key')
      return
    }
    if (this.#step === steps.headerCount) {
      this.headerCount = cursor.varint()
      this.#headersLeft = this.headerCount
      this.#step = steps.headerKey
    } else {
      this.#skipField(cursor, steps.headerKey)
      this.#headersLeft--
    }
    if (this.#headersLeft > 0) return
    if (this.#headersLeft < 0 || cursor.position !== this.#recordEnd)
      throw this.#error('is malformed')
    this.#visit(this)
    this.#observer?.onRecord(this.index)
    this.index++
    this.#step = steps.key
  }

  /** Skips a length-prefixed field. Returns false if it is null. */
  #skipField(cursor: VarintCursor, nextStep: number): boolean {
    const length = cursor.varint()
    this.#observer?.onField(this.#step, cursor.bytes, cursor.position, length)
    if (length > 0) cursor.position += length
    if (cursor.failed || cursor.position > this.#recordEnd) throw this.#error('is malformed')
    this.#step = nextStep
    return length >= 0
  }

  #error(problem: string): DecodeError {
    return new DecodeError(`Record ${this.index} ${problem}`)
  }
}
