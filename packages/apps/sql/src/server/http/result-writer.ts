/** Sends the rows of a query in the formats of `/query` and `/query-stream`. */

import type { StreamedResponse } from '@naru/service-kit'
import { formatColumns } from '../../catalog/source.ts'
import { formatJson } from '../../types/json-text.ts'
import { formatType, quoteName } from '../../types/sql-type.ts'
import type { QueryResult, ResultRow } from '../queries/result.ts'

export interface ResultFormat {
  readonly contentType: string
  header(result: QueryResult): string
  row(columns: string, isTombstone: boolean): string
  end(message: string | undefined): string
  error(body: object): string
}

function streamHeader({ id, columns }: QueryResult): string {
  return JSON.stringify({
    queryId: id,
    columnNames: columns.map(({ name }) => name),
    columnTypes: columns.map(({ type }) => formatType(type, quoteName)),
  })
}

/** Each element of an array is on a line of its own, so clients can parse it as it arrives. */
export const resultFormats = {
  v1: {
    contentType: 'application/json',
    header: ({ id, columns }) =>
      `[{"header":${JSON.stringify({ queryId: id, schema: formatColumns(columns, quoteName) })}}`,
    row: (columns, isTombstone) =>
      `,\n{"row":{"columns":${columns}${isTombstone ? ',"tombstone":true' : ''}}}`,
    end: (message) => (message === undefined ? ']\n' : `,\n{"finalMessage":"${message}"}]\n`),
    error: (errorMessage) => `,\n${JSON.stringify({ errorMessage })}]\n`,
  },
  array: {
    contentType: 'application/json',
    header: (result) => `[${streamHeader(result)}`,
    row: (columns) => `,\n${columns}`,
    end: () => ']\n',
    error: (body) => `,\n${JSON.stringify(body)}]\n`,
  },
  delimited: {
    contentType: 'application/vnd.ksqlapi.delimited.v1',
    header: (result) => `${streamHeader(result)}\n`,
    row: (columns) => `${columns}\n`,
    end: () => '',
    error: (body) => `${JSON.stringify(body)}\n`,
  },
} as const satisfies Record<string, ResultFormat>

/** A shorter result is sent as a whole, so that a failure can still set the status. */
const chunkLength = 16_384

/** Throws if nothing has been sent yet. A later failure becomes the last element. */
export async function writeResult(
  response: StreamedResponse,
  result: QueryResult,
  format: ResultFormat,
  describeError: (error: unknown) => object,
): Promise<void> {
  const { columns, isContinuous, limit = Infinity } = result
  const textOf = ({ values, isTombstone }: ResultRow) =>
    format.row(
      `[${columns.map(({ type }, i) => formatJson(values[i] ?? null, type))}]`,
      isTombstone,
    )
  let text = format.header(result)
  const flush = async () => {
    await response.write(text)
    text = ''
  }
  let count = 0
  try {
    if (isContinuous) await flush()
    for await (const rows of limit > 0 ? result.batches : []) {
      for (const row of rows) {
        text += textOf(row)
        if (text.length >= chunkLength) await flush()
        if (++count === limit) break
      }
      if (count === limit) break
      if (isContinuous) await flush()
    }
    response.end(text + format.end(result.finalMessage(count === limit)))
  } catch (error) {
    if (!response.hasBegun) throw error
    response.end(text + format.error(describeError(error)))
  }
}
