/** Writes the rows of a query in the formats of `/query` and `/query-stream`. */

import type { TimeSlicer } from '@naru/base'
import { type Column, formatColumns } from '../../catalog/source.ts'
import { type Semantics, semanticsOf } from '../../semantics.ts'
import { formatJson } from '../../types/json-text.ts'
import { formatType, httpNotation } from '../../types/sql-type.ts'
import type {
  Chunk,
  Cursor,
  QueryResult,
  ResultFormatName,
  ResultRow,
  SelectJob,
} from '../queries/result.ts'
import type { Call } from '../threads/channel.ts'

interface ResultFormat {
  readonly contentType: string
  header(id: string, columns: readonly Column[]): string
  row(columns: string): string
  tombstone(columns: string): string
  end(message: string | undefined): string
  error(body: object): string
}

function streamHeader(id: string, columns: readonly Column[]): string {
  return JSON.stringify({
    queryId: id,
    columnNames: columns.map(({ name }) => name),
    columnTypes: columns.map(({ type }) => formatType(type, httpNotation)),
  })
}

/** Each element of an array is on a line of its own, so clients can parse it as it arrives. */
export const resultFormats = {
  v1: {
    contentType: 'application/json',
    header: (id, columns) =>
      `[{"header":${JSON.stringify({ queryId: id, schema: formatColumns(columns, httpNotation) })}}`,
    row: (columns) => `,\n{"row":{"columns":${columns}}}`,
    tombstone: (columns) => `,\n{"row":{"columns":${columns},"tombstone":true}}`,
    end: (message) => (message === undefined ? ']\n' : `,\n{"finalMessage":"${message}"}]\n`),
    error: (errorMessage) => `,\n${JSON.stringify({ errorMessage })}]\n`,
  },
  array: {
    contentType: 'application/json',
    header: (id, columns) => `[${streamHeader(id, columns)}`,
    row: (columns) => `,\n${columns}`,
    tombstone: (columns) => `,\n{"tombstone":${columns}}`,
    end: () => ']\n',
    error: (body) => `,\n${JSON.stringify(body)}]\n`,
  },
  delimited: {
    contentType: 'application/vnd.ksqlapi.delimited.v1',
    header: (id, columns) => `${streamHeader(id, columns)}\n`,
    row: (columns) => `${columns}\n`,
    tombstone: (columns) => `{"tombstone":${columns}}\n`,
    end: () => '',
    error: (body) => `${JSON.stringify(body)}\n`,
  },
} as const satisfies Record<ResultFormatName, ResultFormat>

function formatRow(
  format: ResultFormat,
  columns: readonly Column[],
  row: ResultRow,
  semantics: Semantics,
): string {
  const text = `[${columns.map(({ type }, i) => formatJson(row.values[i] ?? null, type, semantics))}]`
  return row.isTombstone ? format.tombstone(text) : format.row(text)
}

/** The whole response of a pull query with few rows. */
export function formatResult(
  columns: readonly Column[],
  rows: readonly ResultRow[],
  job: Pick<SelectJob, 'id' | 'format'>,
  semantics: Semantics,
): string {
  const format: ResultFormat = resultFormats[job.format]
  const body = rows.map((row) => formatRow(format, columns, row, semantics)).join('')
  return format.header(job.id, columns) + body + format.end(undefined)
}

/** A shorter result is sent as a whole, so that a failure can still set the status. */
const chunkLength = 16_384

/** Emits all but the last part of a response, which it returns. */
export async function writeResult(
  result: QueryResult,
  { id, format: formatName, sentCount, marksTombstones, properties }: SelectJob,
  { emit, signal }: Call<Chunk>,
  slicer: TimeSlicer,
): Promise<string> {
  const { columns, isContinuous, limit = Infinity } = result
  const format = resultFormats[formatName]
  const semantics = semanticsOf(properties)
  let text = sentCount === undefined ? format.header(id, columns) : ''
  let count = sentCount ?? 0
  let hasBegun = sentCount !== undefined
  const cursors = new Map<number, Cursor>()
  const flush = async () => {
    if (text === '') return
    const chunk = { text, count, cursors: [...cursors.values()] }
    text = ''
    hasBegun = true
    cursors.clear()
    await emit(chunk)
  }
  try {
    if (isContinuous) await flush()
    for await (const rows of count < limit ? result.batches : []) {
      for (const row of rows) {
        if (row.isTombstone && !marksTombstones) continue
        text += formatRow(format, columns, row, semantics)
        if (row.cursor !== undefined) cursors.set(row.cursor.partition, row.cursor)
        if (++count === limit || signal.aborted) break
        if (text.length >= chunkLength) await flush()
        else if (slicer.shouldYield()) await slicer.yield()
      }
      if (count === limit || signal.aborted) break
      if (isContinuous) await flush()
    }
  } catch (error) {
    if (hasBegun) await flush()
    throw error
  }
  return text + format.end(result.finalMessage(count === limit))
}
