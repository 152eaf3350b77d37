import { ConnectError } from '@naru/connect-api'
import {
  type ColumnMetaData,
  parquetMetadataAsync,
  parquetSchema,
  type SchemaTree,
} from 'hyparquet'
import type { Table } from '../commit/table.ts'
import { mappedNames } from '../records/names.ts'
import { fileContent } from '../spec/manifest.ts'
import type { Row } from '../spec/partitioning.ts'
import { type Field, fileNamesOf, type StructType } from '../spec/schema.ts'
import { ColumnCursor } from './column-cursor.ts'
import type { LiveFile } from './live-files.ts'
import { PageReader } from './parquet-pages.ts'
import { Assembler, type ColumnFinder, structReader } from './parquet-values.ts'

export interface RowBatch {
  /** The position of the first row in its file. */
  readonly start: number
  readonly rows: readonly Row[]
}

export interface ReadOptions {
  /** The ids of the top-level columns to read. Default: all. */
  readonly columnIds?: readonly number[] | undefined
  /** Whether the rows from `start` to the exclusive `end` are needed. Default: true. */
  readonly isNeeded?: (start: number, end: number) => boolean
}

/** A file of at most this size is fetched with one request. */
const smallFileBytes = 1 << 20
const footerBytes = 64 << 10
const readAheadBytes = 256 << 10
/** On average in a row group. */
const maxBatchValues = 32_768

/**
 * Reads the rows of a data or delete file, in the form in which the sink writes them. It holds a
 * page and the dictionary of each column, and one batch, whatever the size of a row group. The
 * same columns of a file always have the same batches.
 *
 * @throws MissingFileError
 */
export async function* readRows(
  table: Table,
  file: LiveFile,
  schema: StructType,
  { columnIds, isNeeded = () => true }: ReadOptions = {},
): AsyncGenerator<RowBatch> {
  const { source, metadata } = await open(table, file)
  const root = parquetSchema(metadata)
  const find = finderOf(table, file, root)
  const leaves = new Map(metadata.schema.filter((it) => it.type).map((it, index) => [it, index]))
  const isRead = ({ id }: Field) => columnIds?.includes(id) !== false
  const fields = schema.fields.filter(isRead)
  const names = fileNamesOf(schema.fields).filter((_, at) => isRead(schema.fields[at] as Field))
  let groupEnd = 0
  for (const group of metadata.row_groups) {
    const [groupStart, size] = [groupEnd, Number(group.num_rows)]
    groupEnd += size
    let values = 0
    const assembler = new Assembler(find, (leaf) => {
      const chunk = group.columns[leaves.get(leaf.element) ?? -1]?.meta_data as ColumnMetaData
      values += Number(chunk.num_values)
      return new ColumnCursor(new PageReader(source, leaf, chunk), leaf)
    })
    const readers = fields.map((it) => assembler.member(root, it) ?? constantOf(table, file, it))
    const readRow = structReader(names, readers)
    const { cursors } = assembler
    const step = Math.ceil((maxBatchValues * size) / Math.max(values, size))
    for (let row = 0, end = 0; row < size && isNeeded(groupStart + row, groupEnd); row = end) {
      const start = groupStart + row
      const reached = await Promise.all(cursors.map((cursor) => cursor.reach(row)))
      end = Math.min(row + step, size, ...reached)
      if (end <= row)
        throw new ConnectError(`The file ${file.file_path} lacks rows after position ${start}`)
      if (isNeeded(start, groupStart + end)) {
        await Promise.all(cursors.map((cursor) => cursor.seek(row)))
        yield { start, rows: Array.from({ length: end - row }, readRow) }
      }
      await table.pause()
    }
  }
}

async function open(table: Table, { file_path, file_format, file_size_in_bytes }: LiveFile) {
  if (file_format.toUpperCase() !== 'PARQUET')
    throw new ConnectError(`The file ${file_path} must be Parquet, got ${file_format}`, {
      hint: 'Rewrite it with a query engine, with write.format.default=parquet.',
    })
  const whole = file_size_in_bytes <= smallFileBytes ? await table.read(file_path) : undefined
  const byteLength = whole?.length ?? Number(file_size_in_bytes)
  async function read(start: number, end = byteLength): Promise<Uint8Array> {
    if (start >= end) return new Uint8Array()
    return whole?.subarray(start, end) ?? table.read(file_path, [start, end])
  }
  const slice = async (start: number, end?: number) => new Uint8Array(await read(start, end)).buffer
  const options = { geoparquet: false, initialFetchSize: footerBytes }
  const metadata = await parquetMetadataAsync({ byteLength, slice }, options)
  return { source: { path: file_path, readAheadBytes, read }, metadata }
}

/** An imported file need not store the values that its partition has. */
function constantOf(table: Table, file: LiveFile, { id }: Field): () => unknown {
  const spec = table.metadata['partition-specs'].find((each) => each['spec-id'] === file.specId)
  const index = spec?.fields.findIndex((f) => f['source-id'] === id && f.transform === 'identity')
  const value = file.partition[index ?? -1] ?? null
  return () => value
}

function finderOf(table: Table, file: LiveFile, root: SchemaTree): ColumnFinder {
  if (root.children.some(({ element }) => element.field_id !== undefined))
    return ({ children }, { id }) => children.find(({ element }) => element.field_id === id)
  if (file.content !== fileContent.data)
    return ({ children }, { name }) => children.find(({ element }) => element.name === name)
  const names = mappedNames(table.metadata.properties)
  if (names.size === 0)
    throw new ConnectError(`The file ${file.file_path} has no field ids`, {
      hint: 'Set the table property schema.name-mapping.default.',
    })
  return ({ children }, { id }) =>
    children.find(({ element }) => names.get(id)?.includes(element.name))
}
