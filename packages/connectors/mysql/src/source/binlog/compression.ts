/** Unpacks the transactions of `binlog_transaction_compression=ON`. */
import { createZstdDecompress, zstdDecompressSync } from 'node:zlib'
import { FrameSplitter } from './byte-reader.ts'
import { type BinlogEvent, decodeEvent, eventHeaderSize, eventSizeAt } from './events.ts'

/** A larger transaction is streamed, so that memory does not grow with it. */
const maxChunkSize = 1 << 20

/**
 * Replaces each compressed transaction with its events, and adds the start of a transaction that
 * MariaDB's GTID implies. Keeps empty batches.
 */
export async function* decompress(
  batches: AsyncIterable<BinlogEvent[]>,
): AsyncGenerator<BinlogEvent[]> {
  for await (const events of batches) {
    let out: BinlogEvent[] = []
    let unpacked = 0
    for (const event of events) {
      if (event.kind !== 'compressed') {
        out.push(event)
        if (event.kind === 'gtid' && event.opening)
          out.push({ ...event.opening, header: event.header })
        continue
      }
      const splitter = new FrameSplitter(eventHeaderSize, eventSizeAt)
      const chunks =
        event.uncompressedSize <= maxChunkSize
          ? [zstdDecompressSync(event.zstd, { maxOutputLength: maxChunkSize })]
          : createZstdDecompress().end(event.zstd)
      for await (const chunk of chunks) {
        for (const bytes of splitter.push(chunk)) {
          const inner = decodeEvent(bytes, event.header)
          if (inner !== undefined) out.push(inner)
        }
        unpacked += chunk.length
        if (unpacked < maxChunkSize) continue
        yield out
        out = []
        unpacked = 0
      }
      if (!splitter.isEmpty) throw new RangeError('a compressed transaction ends inside an event')
    }
    yield out
  }
}
