/**
 * Prints the results of all commands. Only results go to standard output, everything else to
 * standard error.
 */
import { once } from 'node:events'
import type { Failure } from '../failure.ts'
import { escapeBlock, escapeLine, escapeText, jsonText } from './escape.ts'
import { styled } from './style.ts'

export const formats = ['table', 'wide', 'json', 'ndjson', 'tsv', 'name'] as const
export type Format = (typeof formats)[number]

/** A column of tables and tsv, and a field of JSON items. */
export interface Field<Row> {
  readonly name: string
  readonly type: string
  readonly value: (row: Row) => unknown
  /** `wide` fields are omitted from the `table` format; `json` fields appear only in JSON. */
  readonly in?: 'wide' | 'json'
}

/** Format-independent schema of a command's output. */
export interface View<Row> {
  readonly kind: string
  readonly fields: readonly Field<Row>[]
  /** Renders a row for `--format name`. */
  readonly name: (row: Row) => string
  /** Describes the `ndjson` lines if they differ from the JSON items. */
  readonly ndjson?: string
  /** Nested rows. Flat formats print these instead of the parent row. */
  readonly parts?: Parts<Row>
}

export interface Parts<Row> {
  /** Name of the JSON field that holds the nested rows. */
  readonly field: string
  readonly view: View<unknown>
  readonly of: (row: Row) => readonly unknown[]
}

export function parts<Row, Part>(
  field: string,
  view: View<Part>,
  of: (row: Row) => readonly Part[],
): Parts<Row> {
  return { field, view: view as View<unknown>, of }
}

export interface Document {
  /** For mutating commands: false on a dry run, and if every name was skipped or failed. */
  readonly applied?: boolean
  /** For health checks: the overall result. Null if no check fails, but some are unknown. */
  readonly healthy?: boolean | null
  /** The reasons of an unhealthy result, if the items do not show them all. */
  readonly problems?: readonly string[]
  /** The names for which `--if-exists` or `--if-not-exists` left nothing to do. */
  readonly skipped?: readonly string[]
  readonly errors?: readonly unknown[]
  /** What a successful command has left out. */
  readonly warnings?: readonly string[]
}

/**
 * Prints rows in a format. `text` replaces the table, and keeps its line breaks. It must therefore
 * pass a name through `table`, `successLine`, `planLine`, `styled` or `escapeLine`.
 */
export async function printRows<Row>(
  view: View<Row>,
  rows: readonly Row[],
  { format, text, document = {} }: { format: Format; text?: () => string; document?: Document },
): Promise<void> {
  await print(
    render(view, rows, { format, document, text: text ?? (() => table(view, rows, format)) }),
  )
}

function render<Row>(
  view: View<Row>,
  rows: readonly Row[],
  { format, text, document }: { format: Format; text: () => string; document: Document },
): string {
  switch (format) {
    case 'table':
    case 'wide':
      return escapeBlock(text())
    case 'json':
      return documentText(view.kind, { ...document, items: rows.map((row) => jsonItem(view, row)) })
    case 'ndjson':
      return lines(rows.map((row) => jsonText(jsonItem(view, row))))
    case 'tsv':
      return lines(renderLines(view, rows, tsvLine))
    case 'name':
      return lines(renderLines(view, rows, ({ name }, row) => escapeLine(name(row))))
  }
}

/** Renders one line per row, or per nested row if the view has any. */
function renderLines<Row>(
  view: View<Row>,
  rows: readonly Row[],
  line: <T>(view: View<T>, row: T) => string,
): string[] {
  const { parts: inner } = view
  if (inner === undefined) return rows.map((row) => line(view, row))
  return rows.flatMap((row) => inner.of(row).map((part) => line(inner.view, part)))
}

/** Serializes the envelope of `--format json`. */
function documentText(
  kind: string,
  { items, errors = [], ...rest }: Document & { readonly items: readonly unknown[] },
): string {
  return `${jsonText({ apiVersion: 'naru/v1', kind, ...rest, items, errors })}\n`
}

/** The document of a command that failed as a whole, or for one of several names. */
export function failureDocument(failure: Failure, name?: string): string {
  const error = { ...(name !== undefined && { name }), ...failure.toJSON() }
  return `${jsonText({ apiVersion: 'naru/v1', kind: 'Error', error })}\n`
}

export function jsonItem<Row>(view: View<Row>, row: Row): Record<string, unknown> {
  return Object.fromEntries(
    jsonFields(view).map(({ name, value }) => [name, jsonValue(value(row))]),
  )
}

export function jsonFields<Row>({ fields, parts: inner }: View<Row>): readonly Field<Row>[] {
  if (inner === undefined) return fields
  const value = (row: Row) => inner.of(row).map((part) => jsonItem(inner.view, part))
  return [...fields, { name: inner.field, type: 'object[]', in: 'json', value }]
}

/** 64-bit numbers become strings: many JSON parsers would round them. */
function jsonValue(value: unknown): unknown {
  return typeof value === 'bigint' ? value.toString() : (value ?? null)
}

export function tsvLine<Row>(view: View<Row>, row: Row): string {
  return columnsOf(view, 'tsv')
    .map(({ value }) => escapeText(cell(value(row))))
    .join('\t')
}

/** Renders a borderless table with two spaces between columns and right-aligned numbers. */
export function table<Row>(view: View<Row>, rows: readonly Row[], format: Format): string {
  const columns = columnsOf(view, format)
  const texts = rows.map((row) => columns.map(({ value }) => escapeLine(cell(value(row)))))
  const header = columns.map(({ name }) => titleOf(name))
  const widths = header.map((title, index) =>
    Math.max(title.length, ...texts.map((row) => (row[index] as string).length)),
  )
  const line = (cells: readonly string[]) =>
    cells
      .map((text, index) => {
        const width = widths[index] as number
        return isNumber(columns[index]) ? text.padStart(width) : text.padEnd(width)
      })
      .join('  ')
      .trimEnd()
  return lines([styled('bold', line(header)), ...texts.map(line)])
}

/** Writes to stdout, respecting backpressure. Only a file or a pipe gets control characters. */
export async function print(data: string | Buffer): Promise<void> {
  const { stdout } = process
  const safe = stdout.isTTY ? escapeBlock(data.toString()) : data
  if (safe.length > 0 && !stdout.write(safe)) await once(stdout, 'drain')
}

function columnsOf<Row>(view: View<Row>, format: Format): readonly Field<Row>[] {
  return view.fields.filter(
    (field) => field.in !== 'json' && (field.in !== 'wide' || format !== 'table'),
  )
}

function isNumber(field: { readonly type: string } | undefined): boolean {
  return ['int32', 'int64', 'double'].includes(field?.type ?? '')
}

/** `minInsync` as `MIN INSYNC`, `bytesPerS` as `BYTES/S`. */
function titleOf(name: string): string {
  return name
    .replace(/PerS$/, '/s')
    .replace(/[A-Z]/g, (letter) => ` ${letter}`)
    .toUpperCase()
}

function cell(value: unknown): string {
  if (Array.isArray(value)) return value.length === 0 ? '-' : value.join(',')
  return value === null || value === undefined || value === '' ? '-' : String(value)
}

function lines(texts: readonly string[]): string {
  return texts.map((text) => `${text}\n`).join('')
}
