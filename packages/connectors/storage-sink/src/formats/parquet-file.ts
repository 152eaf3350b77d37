import { brotliCompressSync, constants, gzipSync, zstdCompressSync } from 'node:zlib'
import { ByteWriter, ParquetWriter, type SchemaElement } from 'hyparquet-writer'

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

export type ParquetRowGroup = ParquetWriter['row_groups'][number]

export function extensionOf(codec: ParquetCodec): string {
  return codecs[codec].extension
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

/** Encodes a Parquet file piece by piece. The writer is synchronous, as its output is in memory. */
export class ParquetFile {
  readonly #output = new DrainingWriter()
  readonly #writer: ParquetWriter
  readonly #columns: readonly Column[]

  /**
   * @param schema The schema tree, depth first.
   * @param metadata The entries of the footer.
   */
  constructor(
    schema: readonly SchemaElement[],
    codec: ParquetCodec,
    metadata: Readonly<Record<string, string>> = {},
  ) {
    this.#columns = topLevelOf(schema)
    this.#writer = new ParquetWriter({
      writer: this.#output,
      schema: [...schema],
      codec: codecs[codec].name,
      compressors,
      kvMetadata: Object.entries(metadata).map(([key, value]) => ({ key, value })),
    })
  }

  /** The positions, sizes and statistics of what has been written. */
  get rowGroups(): readonly ParquetRowGroup[] {
    return this.#writer.row_groups
  }

  /** Returns the next bytes of the file. */
  writeRowGroup(rows: readonly Readonly<Record<string, unknown>>[]): Buffer {
    const columnData = this.#columns.map(({ name, type, hasFloats }) => {
      const data = rows.map((row) => row[name])
      // Every reader supports plain booleans, while some vectorized ones reject RLE. The writer's
      // dictionary has one entry for both 0 and -0.
      const isPlain = type === 'BOOLEAN' || (hasFloats && hasNegativeZero(data))
      return { name, data, ...(isPlain && { encoding: 'PLAIN' as const }) }
    })
    void this.#writer.write({ columnData, rowGroupSize: rows.length })
    return this.#output.drain()
  }

  /** Returns the last bytes of the file. */
  finish(): Buffer {
    void this.#writer.finish()
    return this.#output.drain()
  }
}

type Column = SchemaElement & { hasFloats: boolean }

function topLevelOf(schema: readonly SchemaElement[]): Column[] {
  const columns: Column[] = []
  let descendants = 0
  for (const element of schema.slice(1)) {
    if (descendants === 0) columns.push({ ...element, hasFloats: false })
    else descendants--
    descendants += element.num_children ?? 0
    const column = columns.at(-1) as Column
    column.hasFloats ||= element.type === 'FLOAT' || element.type === 'DOUBLE'
  }
  return columns
}

function hasNegativeZero(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return Object.is(value, -0)
  if (value instanceof Uint8Array) return false
  if (Array.isArray(value)) return value.some(hasNegativeZero)
  return (value instanceof Map ? [...value] : Object.values(value)).some(hasNegativeZero)
}
