/**
 * Reads Parquet files. The library would turn decimals into doubles, timestamps into `Date`s and
 * map keys into strings, so it gets a schema without annotations and the values are converted here.
 */
import { brotliDecompressSync, gunzipSync, zstdDecompressSync } from 'node:zlib'
import type { SchemaAndValue } from '@naru/data'
import { fromEnvelopeSchema } from '@naru/data/internal'
import {
  type Compressors,
  parquetMetadataAsync,
  parquetReadObjects,
  parquetSchema,
} from 'hyparquet'
import { schemaMetadataKey } from '../formats/parquet.ts'
import { maxBlockBytes } from './chunks.ts'
import type { RangeSource, StoredFile } from './file-source.ts'
import { converterOf, schemaOf } from './parquet-values.ts'

/** A row group is decoded at once. Writers aim at 128 MiB or less. */
const maxRowGroupBytes = 256 << 20
const maxRowGroupValues = 20_000_000

const limit = { maxOutputLength: maxBlockBytes }
export const parquetDecompressors: Compressors = {
  GZIP: (page) => gunzipSync(page, limit),
  ZSTD: (page) => zstdDecompressSync(page, limit),
  BROTLI: (page) => brotliDecompressSync(page, limit),
}
const parsers = { timestampFromNanoseconds: (nanos: bigint) => nanos }

/** @param onBlock Receives the uncompressed size of each row group. */
export async function* readParquet(
  source: RangeSource,
  stored: StoredFile,
  onBlock: (size: number) => void,
): AsyncGenerator<SchemaAndValue> {
  const file = {
    byteLength: stored.size,
    async slice(start: number, end = stored.size) {
      checkSize('a range', 'bytes', end - start, maxRowGroupBytes)
      if (start >= end) return new ArrayBuffer(0)
      return new Uint8Array(await source.readRange(stored, start, end)).buffer
    },
  }
  const annotated = await parquetMetadataAsync(file, { geoparquet: false })
  const root = parquetSchema(annotated)
  const written = annotated.key_value_metadata?.find(({ key }) => key === schemaMetadataKey)?.value
  const schema = written === undefined ? schemaOf(root) : fromEnvelopeSchema(JSON.parse(written))
  const convert = converterOf(schema, root)
  const metadata = {
    ...annotated,
    schema: annotated.schema.map(({ converted_type: _, logical_type: __, ...element }) => element),
  }
  let rowStart = 0
  for (const { num_rows, total_byte_size, columns } of metadata.row_groups) {
    const values = columns.reduce((sum, { meta_data }) => sum + Number(meta_data?.num_values), 0)
    checkSize('a row group', 'bytes', Number(total_byte_size), maxRowGroupBytes)
    checkSize('a row group', 'values', Math.max(values, Number(num_rows)), maxRowGroupValues)
    onBlock(Number(total_byte_size))
    const rowEnd = rowStart + Number(num_rows)
    const options = { file, metadata, rowStart, rowEnd, parsers, utf8: false }
    const rows = await parquetReadObjects({ ...options, compressors: parquetDecompressors })
    for (const row of rows) yield { schema, value: convert(row) }
    rowStart = rowEnd
  }
}

function checkSize(subject: string, unit: string, size: number, max: number): void {
  if (!(size <= max))
    throw new RangeError(`${subject} must have at most ${max} ${unit}, got ${size}`)
}
