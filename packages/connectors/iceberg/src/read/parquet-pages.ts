/**
 * Reads a column chunk page by page (Parquet format, "Data Pages"). The library's own readers
 * fetch and assemble whole chunks, which other engines make as large as they like.
 */
import { ConnectError } from '@naru/connect-api'
import { parquetDecompressors } from '@naru/storage-sink/containers'
import type { ColumnMetaData, SchemaElement } from 'hyparquet'
import { parquetHeader } from 'hyparquet/src/column.js'
import { decompressPage, readDataPage } from 'hyparquet/src/datapage.js'
import { readRleBitPackedHybrid } from 'hyparquet/src/encoding.js'

/** A primitive column of a file. */
export interface Leaf {
  readonly element: SchemaElement
  readonly maxDefinition: number
  readonly maxRepetition: number
  /** Receives a value of the physical type. */
  readonly convert: (value: never) => unknown
}

/** The entries of a page. The levels are empty if their maximum is 0. */
export interface Page {
  readonly count: number
  readonly definitions: Uint8Array
  readonly repetitions: Uint8Array
  /** The index counts only the entries that are not null. */
  valueAt(index: number): unknown
}

/** A data page that may not have been fetched. */
export interface PageHandle {
  readonly count: number
  decode(): Promise<Page>
}

export interface ChunkSource {
  readonly path: string
  /** What is fetched beyond a page, to save requests. */
  readonly readAheadBytes: number
  read(start: number, end: number): Promise<Uint8Array>
}

type Header = ReturnType<typeof parquetHeader>
type Encoding = ColumnMetaData['encodings'][number]

/** Only statistics make a header longer. */
const headerBytes = 16 << 10

export class PageReader {
  readonly #source: ChunkSource
  readonly #leaf: Leaf
  readonly #codec: ColumnMetaData['codec']
  readonly #end: number
  #offset: number
  #window: { readonly start: number; readonly bytes: Uint8Array } | undefined
  #dictionary: () => Promise<readonly unknown[]> = async () => []

  constructor(source: ChunkSource, leaf: Leaf, chunk: ColumnMetaData) {
    this.#source = source
    this.#leaf = leaf
    this.#codec = chunk.codec
    this.#offset = Number(chunk.dictionary_page_offset || chunk.data_page_offset)
    this.#end = this.#offset + Number(chunk.total_compressed_size)
  }

  /** Resolves with undefined after the last page. */
  async next(): Promise<PageHandle | undefined> {
    while (this.#offset < this.#end) {
      const { header, start } = await this.#readHeader()
      const end = start + header.compressed_page_size
      if (!(end >= start && end <= this.#end)) throw this.#corrupt('a page beyond its column')
      this.#offset = end
      const body = async () =>
        (await this.#fetch(start, end, this.#source.readAheadBytes)).subarray(0, end - start)
      const count = (header.data_page_header ?? header.data_page_header_v2)?.num_values ?? 0
      if (count > 0) return { count, decode: async () => this.#decode(header, count, await body()) }
      const size = header.dictionary_page_header?.num_values
      if (size === undefined) continue
      let values: readonly unknown[] | undefined
      this.#dictionary = async () =>
        (values ??= this.#values(this.#decompress(await body(), header), 'PLAIN', size))
    }
    return undefined
  }

  async #readHeader(): Promise<{ header: Header; start: number }> {
    const offset = this.#offset
    for (let length = 1; ;) {
      const readAhead = this.#window === undefined ? this.#source.readAheadBytes : headerBytes
      const reader = readerOf(await this.#fetch(offset, offset + length, readAhead))
      try {
        return { header: parquetHeader(reader), start: offset + reader.offset }
      } catch (cause) {
        length = 2 * reader.view.byteLength
        if (offset + reader.view.byteLength >= this.#end)
          throw this.#corrupt('an invalid page header', cause)
      }
    }
  }

  /** Resolves with the bytes from `start`, up to `end` at least or to the end of the chunk. */
  async #fetch(start: number, end: number, readAhead: number): Promise<Uint8Array> {
    const { start: from = Infinity, bytes = new Uint8Array() } = this.#window ?? {}
    if (start >= from && Math.min(end, this.#end) <= from + bytes.length)
      return bytes.subarray(start - from)
    const until = Math.min(end + readAhead, this.#end)
    this.#window = { start, bytes: await this.#source.read(start, until) }
    if (this.#window.bytes.length === until - start) return this.#window.bytes
    throw this.#corrupt('a column beyond its end')
  }

  /** Levels and dictionary indexes get typed arrays: a page of a few bytes can have millions. */
  async #decode(header: Header, count: number, body: Uint8Array): Promise<Page> {
    const { data_page_header: v1, data_page_header_v2: v2 } = header
    const { maxDefinition, maxRepetition } = this.#leaf
    const bytes = v2 === undefined ? this.#decompress(body, header) : body
    const reader = readerOf(bytes)
    const levels = (max: number, encoding: Encoding = 'RLE', length?: number) => {
      if (max > 0 && encoding !== 'RLE') throw this.#corrupt(`levels in the encoding ${encoding}`)
      const result = new Uint8Array(max === 0 ? 0 : count)
      if (max > 0) readRleBitPackedHybrid(reader, 32 - Math.clz32(max), result, length)
      else reader.offset += length ?? 0
      return result
    }
    const [repetitions, definitions] = [
      levels(maxRepetition, v1?.repetition_level_encoding, v2?.repetition_levels_byte_length),
      levels(maxDefinition, v1?.definition_level_encoding, v2?.definition_levels_byte_length),
    ]
    let size = count
    for (const level of definitions) if (level < maxDefinition) size--
    const page = { count, definitions, repetitions }
    if (size === 0) return { ...page, valueAt: () => null }
    const rest = bytes.subarray(reader.offset)
    const data = v2?.is_compressed ? this.#decompress(rest, header, reader.offset) : rest
    const encoding = (v1 ?? v2)?.encoding as Encoding
    if (!encoding.endsWith('_DICTIONARY')) {
      const values = this.#values(data, encoding, size)
      return { ...page, valueAt: (index) => values[index] }
    }
    const [width = 0] = data
    const indexes = width <= 8 ? new Uint8Array(size) : new Uint32Array(size)
    if (width > 0) readRleBitPackedHybrid(readerOf(data, 1), width, indexes, data.length - 1)
    const dictionary = await this.#dictionary()
    if (indexes.some((it) => it >= dictionary.length)) throw this.#corrupt('an invalid dictionary')
    return { ...page, valueAt: (index) => dictionary[indexes[index] as number] }
  }

  /** Without a schema path, the library expects no levels. */
  #values(bytes: Uint8Array, encoding: Encoding, size: number): unknown[] {
    const { element, convert } = this.#leaf
    const header = { num_values: size, encoding } as Parameters<typeof readDataPage>[1]
    const column = { type: element.type, element, schemaPath: [] } as never
    const { dataPage } = readDataPage(bytes, header, column)
    return Array.from(dataPage as ArrayLike<unknown>, (value) => convert(value as never))
  }

  #decompress(bytes: Uint8Array, header: Header, levelBytes = 0): Uint8Array {
    const length = header.uncompressed_page_size - levelBytes
    return decompressPage(bytes, length, this.#codec, parquetDecompressors)
  }

  #corrupt(fault: string, cause?: unknown): ConnectError {
    return new ConnectError(`The file ${this.#source.path} has ${fault}`, { cause })
  }
}

function readerOf({ buffer, byteOffset, length }: Uint8Array, offset = 0) {
  return { view: new DataView(buffer, byteOffset, length), offset }
}
