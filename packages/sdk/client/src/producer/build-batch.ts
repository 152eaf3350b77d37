import { promisify } from 'node:util'
import zlib from 'node:zlib'
import { SerialQueue } from '@naru/async'
import {
  type BatchOptions,
  batchHeaderBytes,
  encodeBatch,
  encodeRanges,
  type Record,
  readBatchHeader,
  recompressBatch,
  type SelectedRanges,
  withCompression,
} from '@naru/records'

const gzip = promisify(zlib.gzip)
/** Takes about a millisecond. For less, the trip to the thread pool is much of the cost. */
const maxInlineBytes = 32 << 10
/** One batch at a time: the thread pool is process-wide, and disk I/O needs it too. */
const compressions = new SerialQueue()

/**
 * Encodes at least one record as a batch for `writeBatch`. Large gzip batches are compressed
 * off the event loop, because gzip is by far the slowest codec.
 */
export async function buildBatch(
  records: readonly Record[] | SelectedRanges,
  options: BatchOptions,
): Promise<Buffer> {
  const encode = (how: BatchOptions) =>
    'indexes' in records ? encodeRanges(records, how) : encodeBatch(records, how)
  if (options.compression !== 'gzip') return encode(options)
  const plain = encode({ ...options, compression: 'none' })
  if (plain.length <= maxInlineBytes) return recompressBatch(plain, 'gzip')
  // Each chunk of output is another trip to the thread pool.
  const chunking = { chunkSize: plain.length >>> 1 }
  const payload = await compressions.run(() => gzip(plain.subarray(batchHeaderBytes), chunking))
  return withCompression(readBatchHeader(plain), 'gzip', [payload])
}
