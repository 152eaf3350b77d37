/** Reads a failed record from the log, so that its dead letter can include a copy of it. */
import { DecodeError, type MemoryLease } from '@naru/base'
import { isError, kafkaErrors, type Result } from '@naru/model'
import {
  type BatchHeader,
  batchesOf,
  decodeRecord,
  isControl,
  RecordSelector,
  readBatchHeader,
} from '@naru/records'
import {
  isRemoteOffset,
  type LocalReplica,
  logStartOffsetOf,
  readBatchesAt,
  scanBatch,
} from '@naru/replicas'
import { type DeadLetter, errorBytes } from './dead-letter.ts'

export type CopyLease = Pick<MemoryLease, 'resize'>

export interface CopyLimits {
  /** For the copies and their `contextBytes` together. The first letter may exceed it. */
  readonly batchBytes: number
  /** A larger record is not copied. */
  readonly recordBytes: number
  readonly contextBytes: number
}

const readBytes = 256 << 10
const maxHeaders = 10_000
/** A decoded header takes far more memory than its encoding, which may be 2 bytes. */
const headerBytes = 64
const noRecord = 'The record was removed by retention or compaction'

/** Adds the original records to a prefix of some dead letters, within bounded memory. */
export class RecordCopier {
  readonly #replica: LocalReplica
  readonly #letters: readonly DeadLetter[]
  readonly #limits: CopyLimits
  readonly #done: DeadLetter[] = []
  #bytes = 0
  #isFull = false

  /** `letters` must be sorted, and their offsets must be written to the log. */
  constructor(replica: LocalReplica, letters: readonly DeadLetter[], limits: CopyLimits) {
    this.#replica = replica
    this.#letters = letters
    this.#limits = limits
  }

  /**
   * Returns at least one letter, each with a `copy` or a `copyError`. Rejects on disk errors, and
   * returns an error while the remote log is unavailable.
   */
  async copy(lease: CopyLease): Promise<Result<DeadLetter[]>> {
    const replica = this.#replica
    for (let next = this.#next; next !== undefined; next = this.#next) {
      const { offset } = next
      if (offset >= logStartOffsetOf(replica)) {
        const wasRemote = isRemoteOffset(replica, offset)
        const upTo = replica.log.logEndOffset
        const request = { offset, maxBytes: readBytes, upTo, minOneBatch: true }
        const bytes = await readBatchesAt(replica, request)
        if (wasRemote !== isRemoteOffset(replica, offset)) continue
        if (!isError(bytes)) {
          lease.resize(bytes.length + 2 * this.#limits.batchBytes)
          for (const batch of batchesOf(bytes)) await this.#copyFrom(batch, readBatchHeader(batch))
        } else if (bytes.code !== kafkaErrors.CORRUPT_MESSAGE.code) return bytes
        else this.#omitBefore(offset + 1n, bytes.message)
      }
      this.#omitBefore(offset + 1n, noRecord)
    }
    return this.#done
  }

  get #next(): DeadLetter | undefined {
    return this.#isFull ? undefined : this.#letters[this.#done.length]
  }

  async #copyFrom(batch: Buffer, header: BatchHeader): Promise<void> {
    const next = this.#next
    if (next === undefined || next.offset > header.lastOffset) return
    try {
      if (header.recordCount > 0 && !isControl(header.attributes))
        await scanBatch(this.#replica, batch, this.#selector(header))
      this.#omitBefore(header.lastOffset + 1n, noRecord)
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
      this.#omitBefore(header.lastOffset + 1n, error.message)
    }
  }

  #selector(header: BatchHeader): RecordSelector {
    const { recordBytes } = this.#limits
    return new RecordSelector({
      includes: (offsetDelta, sizeBytes) => {
        if (this.#next === undefined) return false
        const offset = header.baseOffset + BigInt(offsetDelta)
        this.#omitBefore(offset, noRecord)
        if (this.#next?.offset !== offset) return false
        if (sizeBytes <= recordBytes) return this.#reserve(sizeBytes)
        const problem = `The record must be at most ${recordBytes} bytes, got ${sizeBytes}`
        this.#omitBefore(offset + 1n, problem)
        return false
      },
      onRecord: (bytes) => this.#add(bytes, header),
    })
  }

  #add(bytes: Buffer, header: BatchHeader): void {
    const letter = this.#next as DeadLetter
    try {
      const copy = decodeRecord(bytes, header, maxHeaders)
      this.#bytes += headerBytes * copy.headers.length
      this.#done.push({ ...letter, copy })
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
      this.#done.push({ ...letter, copyError: error.message })
    }
  }

  #omitBefore(endOffset: bigint, copyError: string): void {
    for (let next = this.#next; next !== undefined && next.offset < endOffset; next = this.#next) {
      if (this.#reserve(0)) this.#done.push({ ...next, copyError })
    }
  }

  #reserve(copyBytes: number): boolean {
    const { batchBytes, contextBytes } = this.#limits
    this.#bytes += contextBytes + errorBytes(this.#next as DeadLetter) + copyBytes
    this.#isFull = this.#done.length > 0 && this.#bytes > batchBytes
    return !this.#isFull
  }
}
