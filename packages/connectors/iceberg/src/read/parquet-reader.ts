import { ConnectError } from '@naru/connect-api'
import { parquetDecompressors } from '@naru/storage-sink/containers'
import {
  type AsyncBuffer,
  type FileMetaData,
  parquetMetadataAsync,
  parquetReadObjects,
  parquetSchema,
  type SchemaTree,
} from 'hyparquet'
import type { Table } from '../commit/table.ts'
import { mappedNames } from '../records/names.ts'
import { fileContent } from '../spec/manifest.ts'
import type { Row } from '../spec/partitioning.ts'
import { type Field, fileNamesOf, type StructType } from '../spec/schema.ts'
import type { LiveFile } from './live-files.ts'
import { type ColumnFinder, memberDecoder } from './parquet-values.ts'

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
/** What is decoded at once. The row groups of other engines are far larger. */
const maxBatchBytes = 8 << 20
const maxBatchValues = 150_000

const parsers = { timestampFromNanoseconds: (nanos: bigint) => nanos }

/**
 * Reads the rows of a data or delete file, in the form in which the sink writes them. It holds the
 * compressed columns of one row group, and one decoded batch.
 *
 * @throws MissingFileError
 */
export async function* readRows(
  table: Table,
  file: LiveFile,
  schema: StructType,
  { columnIds, isNeeded = () => true }: ReadOptions = {},
): AsyncGenerator<RowBatch> {
  const { source, annotated } = await open(table, file)
  const { columns, project } = projectionOf(table, file, annotated, schema, columnIds)
  // With annotations, the library would round decimals and timestamps, and stringify map keys.
  const plain = annotated.schema.map(({ converted_type: _, logical_type: __, ...rest }) => rest)
  const options = { metadata: { ...annotated, schema: plain }, columns, parsers, utf8: false }
  let groupEnd = 0
  for (const group of annotated.row_groups) {
    const groupStart = groupEnd
    groupEnd += Number(group.num_rows)
    let [bytes, values] = [0, 0]
    for (const { meta_data: chunk } of group.columns) {
      if (!columns.includes(chunk?.path_in_schema[0] ?? '')) continue
      bytes += Number(chunk?.total_uncompressed_size)
      values += Number(chunk?.num_values)
    }
    const batches = Math.ceil(Math.max(bytes / maxBatchBytes, values / maxBatchValues, 1))
    const step = Math.ceil((groupEnd - groupStart) / batches)
    const chunks = cached(source)
    for (let rowStart = groupStart; rowStart < groupEnd; rowStart += step) {
      const rowEnd = Math.min(rowStart + step, groupEnd)
      if (!isNeeded(rowStart, rowEnd)) continue
      const range = { file: chunks, rowStart, rowEnd, compressors: parquetDecompressors }
      // Without an offset index, the library decodes all pages of a nested column for each batch.
      const decoded = await parquetReadObjects({ ...options, ...range, useOffsetIndex: true })
      if (decoded.length !== rowEnd - rowStart)
        throw new ConnectError(`The file ${file.file_path} lacks rows after position ${rowStart}`)
      yield { start: rowStart, rows: decoded.map(project) }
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
  const source: AsyncBuffer = {
    byteLength,
    async slice(start, end = byteLength) {
      if (start >= end) return new ArrayBuffer(0)
      const bytes = whole?.subarray(start, end) ?? (await table.read(file_path, [start, end]))
      return new Uint8Array(bytes).buffer
    },
  }
  const options = { geoparquet: false, initialFetchSize: footerBytes }
  return { source, annotated: await parquetMetadataAsync(source, options) }
}

function cached(source: AsyncBuffer): AsyncBuffer {
  const ranges = new Map<string, ReturnType<AsyncBuffer['slice']>>()
  return {
    byteLength: source.byteLength,
    slice(start, end) {
      const range = ranges.get(`${start}-${end}`) ?? source.slice(start, end)
      ranges.set(`${start}-${end}`, range)
      return range
    },
  }
}

function projectionOf(
  table: Table,
  file: LiveFile,
  metadata: FileMetaData,
  { fields }: StructType,
  columnIds: readonly number[] | undefined,
) {
  const root = parquetSchema(metadata)
  const find = finderOf(table, file, root)
  const spec = table.metadata['partition-specs'].find((each) => each['spec-id'] === file.specId)
  // An imported file need not store the values that its partition has.
  const constantOf = ({ id }: Field) => {
    const index = spec?.fields.findIndex((f) => f['source-id'] === id && f.transform === 'identity')
    const value = file.partition[index ?? -1] ?? null
    return () => value
  }
  const names = fileNamesOf(fields)
  const members = fields.flatMap((field, index) => {
    if (columnIds?.includes(field.id) === false) return []
    const stored = find(root, field)?.element.name
    const decode = stored === undefined ? constantOf(field) : memberDecoder(root, field, find)
    return { name: names[index] as string, stored, decode }
  })
  const empty = Object.fromEntries(members.map(({ name }) => [name, null]))
  return {
    columns: members.flatMap(({ stored }) => stored ?? []),
    project(decoded: Row): Row {
      const row: Row = { ...empty }
      for (const { name, decode } of members) row[name] = decode(decoded)
      return row
    },
  }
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
