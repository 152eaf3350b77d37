import { pluralize } from '@naru/base'
import { escapeText, print, printHint, styled, successLine } from '@naru/cli-kit'
import { escapeFormula } from '@naru/model'
import type { ResultPrinter, ResultSet, Rows } from './engine.ts'

export const sqlFormats = ['table', 'json', 'csv'] as const
export type SqlFormat = (typeof sqlFormats)[number]

/** A table is aligned to this many rows, and widened for later ones. */
const alignedRows = 1_000
/** The header of a live query is printed before the widths of its rows are known. */
const minLiveWidth = 12

const { isRawJSON } = JSON as unknown as {
  isRawJSON(value: unknown): value is { rawJSON: string }
}

/** `json` prints one object per line. Only `table` prints confirmations to standard output. */
export function resultPrinter(format: SqlFormat): ResultPrinter {
  return {
    rows: { table: printTable, json: printJson, csv: printCsv }[format],
    async message(text) {
      if (format === 'table') await print(successLine(text))
      else printHint(text)
    },
  }
}

async function printJson({ columns, rows }: ResultSet): Promise<void> {
  const line = (row: readonly unknown[]) =>
    `{${columns.map((name, index) => `${JSON.stringify(name)}:${JSON.stringify(row[index] ?? null)}`)}}\n`
  for await (const chunk of rows) await print(chunk.map(line).join(''))
}

/** RFC 4180. NULL is an empty field, and an empty string is quoted. */
async function printCsv({ columns, rows }: ResultSet): Promise<void> {
  const field = (value: unknown) => {
    const text = typeof value === 'string' ? escapeFormula(value) : textOf(value)
    if (text === undefined) return ''
    return /^$|[",\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text
  }
  const line = (row: readonly unknown[]) => `${row.map(field).join(',')}\n`
  await print(line(columns))
  for await (const chunk of rows) await print(chunk.map(line).join(''))
}

async function printTable({ columns, rows, isLive = false }: ResultSet): Promise<void> {
  const widths = columns.map((): number => (isLive ? minLiveWidth : 0))
  const line = (cells: readonly string[]) =>
    cells
      .map((cell, index) => cell.padEnd(widths[index] ?? 0))
      .join('  ')
      .trimEnd()
  let pending: Rows = [columns]
  let count = 0
  const flush = () => {
    const cells = pending.map((row) => row.map((value) => escapeText(textOf(value) ?? 'NULL')))
    for (const row of cells)
      for (const [index, { length }] of row.entries())
        widths[index] = Math.max(widths[index] ?? 0, length)
    const lines = cells.map((row, index) =>
      pending[index] === columns ? styled('bold', line(row)) : line(row),
    )
    pending = []
    return print(lines.map((text) => `${text}\n`).join(''))
  }
  if (isLive) await flush()
  for await (const chunk of rows) {
    pending = pending.concat(chunk)
    count += chunk.length
    if (isLive || pending.length >= alignedRows) await flush()
  }
  await flush()
  printHint(pluralize(count, 'row'))
}

function textOf(value: unknown): string | undefined {
  if (value === null || value === undefined) return undefined
  if (isRawJSON(value)) return value.rawJSON
  return typeof value === 'object' ? JSON.stringify(value) : String(value)
}
