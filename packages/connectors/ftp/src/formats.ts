import { DataError } from '@naru/connect-api'
import { type DataSchema, parseJson, type SchemaAndValue, type StructSchema } from '@naru/data'
import { parse as parseCsv } from 'csv-parse/sync'
import { csvScanner, type Scanner, scanLine } from './framer.ts'
import type { DirectoryConfig } from './keys.ts'

/** Reads the records of one file. */
export interface Format {
  readonly scan: Scanner
  /** What a reader that resumes must know about the start of the file. */
  readonly header?: string | undefined
  /** Whether the syntax shows that a record without a line break has not been cut. */
  isClosed?(bytes: Buffer): boolean
  /**
   * Returns undefined for a header or a blank line.
   * @throws DataError
   */
  parse(bytes: Buffer, isFirst: boolean): SchemaAndValue | undefined
}

const text: DataSchema = { type: 'string' }
const optionalText: DataSchema = { type: 'string', optional: true }
const binary: DataSchema = { type: 'bytes' }
/** Removes a byte order mark. */
const utf8 = new TextDecoder('utf-8', { fatal: true })

/** @param columns The names of the columns of a file without a header. */
export function formatOf(
  name: string,
  config: DirectoryConfig,
  header: string | undefined,
  columns: readonly string[] | undefined,
): Format {
  const configured = config['file.format']
  const hasHeader = config['csv.first.row.as.header']
  const is = (format: string, extension: RegExp) =>
    configured === format || (configured === 'auto' && extension.test(name))
  if (configured === 'binary')
    return { scan: () => -1, parse: (value) => ({ schema: binary, value }) }
  if (is('json', /\.(jsonl?|ndjson)$/i))
    return { scan: scanLine, parse: parseJsonLine, isClosed: isClosedJson }
  if (is('csv', /\.csv$/i))
    return new CsvFormat(config['csv.separator.char'], hasHeader, header, columns)
  if (is('tsv', /\.tsv$/i)) return new CsvFormat(9, hasHeader, header, columns)
  return { scan: scanLine, parse: (bytes) => ({ schema: text, value: lineOf(bytes) }) }
}

function lineOf(bytes: Buffer): string {
  return parsing('UTF-8', () => utf8.decode(bytes)).replace(/\r?\n$/, '')
}

function parseJsonLine(bytes: Buffer): SchemaAndValue | undefined {
  const line = lineOf(bytes)
  if (line.trim() === '') return undefined
  return { schema: null, value: parsing('JSON', () => parseJson(line)) }
}

/** The start of a number is a number too. */
function isClosedJson(bytes: Buffer): boolean {
  try {
    return /[^\d\s]$/.test(lineOf(bytes).trimEnd()) && parseJsonLine(bytes) !== undefined
  } catch {
    return false
  }
}

/** The message omits the cause, which quotes the data. */
function parsing<Result>(syntax: string, parse: () => Result): Result {
  try {
    return parse()
  } catch {
    throw new DataError(`is not valid ${syntax}`)
  }
}

class CsvFormat implements Format {
  readonly scan: Scanner
  header: string | undefined
  readonly #delimiter: string
  readonly #hasHeader: boolean
  readonly #isNumbered: boolean
  #schema: StructSchema | undefined

  constructor(
    separator: number,
    hasHeader: boolean,
    header: string | undefined,
    columns: readonly string[] | undefined,
  ) {
    this.scan = csvScanner(separator)
    this.#delimiter = String.fromCharCode(separator)
    this.#hasHeader = hasHeader
    this.#isNumbered = !hasHeader && columns === undefined
    if (!hasHeader && columns !== undefined) this.#schema = schemaOf(columns)
    if (header !== undefined) this.#readHeader(header)
  }

  parse(bytes: Buffer, isFirst: boolean): SchemaAndValue | undefined {
    const line = lineOf(bytes)
    if (this.#hasHeader && isFirst) return this.#readHeader(line)
    if (line === '') return undefined
    const cells = this.#split(line)
    if (this.#isNumbered && this.#schema?.fields.length !== cells.length)
      this.#schema = schemaOf(cells.map((_, index) => `column${`${index + 1}`.padStart(2, '0')}`))
    const schema = this.#schema
    if (schema === undefined) throw new DataError('follows an invalid header')
    if (cells.length !== schema.fields.length)
      throw new DataError(
        `has ${cells.length} columns, but the ${this.#hasHeader ? 'header' : 'schema'} has ${schema.fields.length}`,
      )
    const entries = schema.fields.map(({ name }, index) => [name, cells[index]])
    return { schema, value: Object.fromEntries(entries) }
  }

  #readHeader(line: string): undefined {
    const names = this.#split(line)
    if (new Set(names).size < names.length || names.includes(''))
      throw new DataError('is a header with an empty or repeated name')
    this.header = line
    this.#schema = schemaOf(names)
  }

  #split(line: string): string[] {
    if (!line.includes('"')) return line.split(this.#delimiter)
    const options = { delimiter: this.#delimiter, record_delimiter: '\n', relax_quotes: true }
    const rows = parsing('CSV', () => parseCsv(line, options))
    if (rows.length !== 1) throw new DataError('is not valid CSV')
    return rows[0] as string[]
  }
}

function schemaOf(names: readonly string[]): StructSchema {
  return { type: 'struct', fields: names.map((name) => ({ name, schema: optionalText })) }
}
