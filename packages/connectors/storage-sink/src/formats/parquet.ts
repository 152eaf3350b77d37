import { brotliCompressSync, constants, gzipSync, zstdCompressSync } from 'node:zlib'
import { DataError } from '@naru/connect-api'
import type { DataSchema, StructSchema, Value } from '@naru/data'
import { ByteWriter, ParquetWriter } from 'hyparquet-writer'
import type { FileEncoder, FileFormat } from './format.ts'
import { type Column, columnOf } from './parquet-schema.ts'

const codecs = {
  none: { name: 'UNCOMPRESSED', extension: '' },
  snappy: { name: 'SNAPPY', extension: '.snappy' },
  gzip: { name: 'GZIP', extension: '.gz' },
  brotli: { name: 'BROTLI', extension: '.br' },
  zstd: { name: 'ZSTD', extension: '.zstd' },
} as const

export type ParquetCodec = keyof typeof codecs

const compressors = {
  GZIP: gzipSync,
  ZSTD: zstdCompressSync,
  BROTLI: (input: Uint8Array) =>
    brotliCompressSync(input, { params: { [constants.BROTLI_PARAM_QUALITY]: 4 } }),
}

export function parquetFormat(codec: ParquetCodec): FileFormat {
  return {
    extension: `${codecs[codec].extension}.parquet`,
    hasSchema: true,
    // Each block becomes one row group.
    blockBytes: 16 << 20,
    async open(schema) {
      if (schema?.type === 'struct') return new ParquetEncoder(schema, codec)
      throw new DataError(`Parquet needs a struct schema, got ${schema?.type ?? 'no schema'}`, {
        hint: 'Use a value.converter with schemas, and HoistField for values of other types.',
      })
    },
  }
}

/** Hands over the bytes written so far, while file offsets keep counting. */
class DrainingWriter extends ByteWriter {
  drain(): Buffer {
    const bytes = Buffer.from(this.getBuffer())
    this.buffer = new ArrayBuffer(0)
    this.view = new DataView(this.buffer)
    this.index = 0
    return bytes
  }
}

class ParquetEncoder implements FileEncoder {
  readonly #output = new DrainingWriter()
  readonly #writer: ParquetWriter
  readonly #names: readonly string[]
  readonly #root: Column
  readonly #rows: Record<string, unknown>[] = []

  constructor(schema: StructSchema, codec: ParquetCodec) {
    this.#names = schema.fields.map(({ name }) => name)
    this.#root = columnOf('value', { ...schema, optional: false })
    this.#writer = new ParquetWriter({
      writer: this.#output,
      schema: [...this.#root.elements],
      codec: codecs[codec].name,
      compressors,
    })
  }

  append(_: DataSchema | null, value: Value): number {
    const meter = { bytes: 0 }
    this.#rows.push(this.#root.convert(value, meter) as Record<string, unknown>)
    return meter.bytes
  }

  flush(isLast: boolean): Buffer {
    const rows = this.#rows.splice(0)
    const columnData = this.#names.map((name) => ({ name, data: rows.map((row) => row[name]) }))
    // Both calls are synchronous, because the output is in memory.
    void this.#writer.write({ columnData, rowGroupSize: rows.length })
    if (isLast) void this.#writer.finish()
    return this.#output.drain()
  }
}
