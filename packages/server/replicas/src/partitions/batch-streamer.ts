import { SerialQueue } from '@naru/async'
import type { MemoryPool, TimeSlicer } from '@naru/base'
import { compressChunks, contentChunksOf } from '@naru/log'
import { type KafkaError, kafkaErrors } from '@naru/model'
import {
  type BatchHeader,
  type CompressionType,
  contentWithin,
  DecompressionLimitError,
  maxDecompressedBytes,
  maxInlineBytes,
  type RecordScanner,
  readBatchHeader,
  withCompression,
} from '@naru/records'

/** Covers the window of zstd up to level 19, and the largest LZ4 block. */
const workingBytes = 8 << 20

/** Scans a batch of any size, in bounded memory and time slices. Rejects with DecodeError. */
export async function scanBatch(
  { deps }: { readonly deps: { readonly slicer: TimeSlicer; readonly streamer: BatchStreamer } },
  batch: Buffer,
  scanner: Pick<RecordScanner, 'write' | 'end'>,
): Promise<void> {
  if (deps.slicer.shouldYield()) await deps.slicer.yield()
  const content = contentWithin(batch, readBatchHeader(batch), maxInlineBytes)
  if (content === undefined) await deps.streamer.scan(batch, scanner)
  else scanner.end(content)
}

/** The error for a stored batch that needs more memory than this broker has. */
export function unreadableBatch(
  { baseOffset }: BatchHeader,
  { message }: DecompressionLimitError,
): KafkaError {
  return kafkaErrors.MESSAGE_TOO_LARGE.withMessage(
    `Cannot read the batch at offset ${baseOffset}: ${message}; raise the broker's memory limit`,
  )
}

/**
 * Processes large batches chunk by chunk, yielding to the event loop. A broker streams one batch at
 * a time, which bounds decompression memory and leaves threads of the pool to disk I/O.
 */
export class BatchStreamer {
  readonly #slicer: TimeSlicer
  readonly #memory: MemoryPool
  readonly #queue = new SerialQueue()

  constructor(slicer: TimeSlicer, memory: MemoryPool) {
    this.#memory = memory
    this.#slicer = slicer
  }

  /** Writes the records to `scanner` and ends it. Rejects with DecodeError. */
  scan(batch: Buffer, scanner: Pick<RecordScanner, 'write' | 'end'>): Promise<void> {
    return this.#enqueue(batch, async (chunks) => {
      for await (const chunk of chunks) scanner.write(chunk)
      scanner.end()
    })
  }

  /**
   * Like {@link scan}, for a batch that is to be stored. Returns the error if it is too large. A
   * record may have half the size, because a gRPC read copies it.
   */
  admit(
    batch: Buffer,
    scanner: Pick<RecordScanner, 'write' | 'end' | 'length'>,
  ): Promise<KafkaError | undefined> {
    const { maxBatchBytes } = this.#memory
    return this.#enqueue(batch, async (chunks) => {
      let size = 0
      let recordBytes = 0
      try {
        for await (const chunk of chunks) {
          size += chunk.length
          if (size <= maxBatchBytes) scanner.write(chunk)
          // A record of this size spans chunks, so it is the current one after some of them.
          recordBytes = Math.max(recordBytes, scanner.length)
        }
      } catch (error) {
        if (!(error instanceof DecompressionLimitError)) throw error
        return tooLarge(`more than ${Math.max(size, maxBatchBytes)}`, maxBatchBytes)
      }
      if (size > maxBatchBytes) return tooLarge(`${size}`, maxBatchBytes)
      scanner.end()
      return recordBytes > maxBatchBytes / 2
        ? recordTooLarge(recordBytes, maxBatchBytes)
        : undefined
    })
  }

  /** Recompresses a valid batch. If the result exceeds `maxBytes`, returns only its size. */
  recompress(batch: Buffer, type: CompressionType, maxBytes: number): Promise<Buffer | number> {
    return this.#enqueue(batch, async (chunks) => {
      const payload = await compressChunks(type, chunks, maxBytes)
      if (typeof payload === 'number') return payload
      return withCompression(readBatchHeader(batch), type, payload)
    })
  }

  #enqueue<T>(batch: Buffer, task: (chunks: AsyncIterable<Buffer>) => Promise<T>): Promise<T> {
    return this.#queue.run(async () => {
      using lease = await this.#memory.acquire('decompression', workingBytes)
      const limits = { maxHeldBytes: this.#memory.maxBatchBytes, slicer: this.#slicer }
      const onHeld = (bytes: number) => lease.resize(Math.max(workingBytes, bytes))
      return await task(contentChunksOf(batch, limits, onHeld))
    })
  }
}

/** Kafka's Java producer splits a batch after this error, and sends the parts (KIP-126). */
function tooLarge(size: string, maxBytes: number): KafkaError {
  return kafkaErrors.MESSAGE_TOO_LARGE.withMessage(
    `Record batch must decompress to at most ${maxBytes} bytes, got ${size}; send smaller batches${orMoreMemory(maxBytes)}`,
  )
}

function recordTooLarge(size: number, maxBatchBytes: number): KafkaError {
  return kafkaErrors.MESSAGE_TOO_LARGE.withMessage(
    `Record must decompress to at most ${maxBatchBytes / 2} bytes, got ${size}; send smaller records${orMoreMemory(maxBatchBytes)}`,
  )
}

function orMoreMemory(maxBatchBytes: number): string {
  return maxBatchBytes < maxDecompressedBytes ? `, or raise the broker's memory limit` : ''
}
