import { copyBytes } from '@naru/base'
import { deliverAtHeader } from '@naru/model'
import {
  type BatchHeader,
  batchHeaderBytes,
  compressionOf,
  contentWithin,
  DecompressionLimitError,
  maxInlineBytes,
  RecordIndex,
} from '@naru/records'
import type { LocalReplica } from '@naru/replicas'

/** A larger batch is scanned as a stream for each fetch, and is sent whole. */
const maxContentBytes = 8 << 20
const deliverAtKey = Buffer.from(deliverAtHeader)

/** A batch of deliverable records, with its uncompressed content. */
export class DecodedBatch {
  readonly header: BatchHeader
  readonly bytes: Buffer
  /** Undefined if it is too large. */
  readonly content: Buffer | undefined
  #index: RecordIndex | undefined
  #mayHaveDelays: boolean | undefined

  private constructor(bytes: Buffer, header: BatchHeader, content: Buffer | undefined) {
    this.bytes = bytes
    this.header = header
    this.content = content
  }

  /** Rejects with DecodeError. */
  static async decode({ deps }: Pick<LocalReplica, 'deps'>, bytes: Buffer, header: BatchHeader) {
    if (deps.slicer.shouldYield()) await deps.slicer.yield()
    const inline = contentWithin(bytes, header, maxInlineBytes)
    if (inline !== undefined) return new DecodedBatch(bytes, header, inline)
    const chunks: Buffer[] = []
    let size = 0
    const write = (chunk: Buffer) => {
      size += chunk.length
      if (size > maxContentBytes) throw new DecompressionLimitError(maxContentBytes)
      chunks.push(chunk)
    }
    try {
      await deps.streamer.scan(bytes, { write, end() {} })
      return new DecodedBatch(bytes, header, Buffer.concat(chunks))
    } catch (error) {
      if (!(error instanceof DecompressionLimitError)) throw error
      return new DecodedBatch(bytes, header, undefined)
    }
  }

  /** Built on first use, because a batch that is sent whole needs none. Throws DecodeError. */
  get index(): RecordIndex | undefined {
    this.#index ??= this.content && new RecordIndex(this.content, this.header)
    return this.#index
  }

  /** False spares the scan of the records: the bytes lack the name of the header. */
  get mayHaveDelays(): boolean {
    this.#mayHaveDelays ??= this.content?.includes(deliverAtKey) ?? true
    return this.#mayHaveDelays
  }

  get sizeBytes(): number {
    return this.bytes.length + (this.content?.length ?? 0)
  }

  /** A copy that outlives the pooled buffer of its read. */
  detach(): DecodedBatch {
    const { header, content } = this
    const bytes = copyBytes(this.bytes)
    if (compressionOf(header.attributes) === 'none')
      return new DecodedBatch(bytes, header, bytes.subarray(batchHeaderBytes))
    // Small content is a slice of Node's pool or of the decompressor's output.
    const isSlice = content !== undefined && content.buffer.byteLength > 2 * content.length
    return new DecodedBatch(bytes, header, isSlice ? copyBytes(content) : content)
  }
}
