/**
 * One record of RFC 4180. An empty field is NULL. If the format `keepsNulls`, `""` is an empty
 * STRING or BYTES, as in PostgreSQL's CSV.
 */
import { decodeUtf8, encodeUtf8 } from '@naru/base'
import type { Serde } from '@naru/client'
import type { Format } from '../catalog/source.ts'
import { EvaluationError } from '../errors.ts'
import { type Field, isTemporal } from '../types/sql-type.ts'
import { formatValue } from '../types/text.ts'
import type { Row } from '../types/value.ts'
import { readerOf } from './reader.ts'

export function delimitedSerde(
  columns: readonly Field[],
  { delimiter = ',', keepsNulls }: Format,
): Serde<Row> {
  const readers = columns.map(({ name, type }) => {
    const read = readerOf(type, name)
    const canBeEmpty = keepsNulls && (type.kind === 'STRING' || type.kind === 'BYTES')
    return canBeEmpty ? read : (field: unknown) => read(field || null)
  })
  return {
    serialize(row) {
      const fields = columns.map(({ type }, index) => {
        const value = row[index] ?? null
        if (value === null) return ''
        const text = isTemporal(type) ? String(value) : formatValue(value, type)
        const isQuoted = (keepsNulls && text === '') || needsQuotes(text, delimiter, index)
        return isQuoted ? `"${text.replaceAll('"', '""')}"` : text
      })
      return encodeUtf8(fields.join(delimiter))
    },
    deserialize(data) {
      const fields = split(decodeUtf8(data).replace(/\r?\n$/, ''), delimiter)
      if (fields.length !== columns.length) {
        throw new EvaluationError(
          `Expected ${columns.length} delimited fields, got ${fields.length}`,
        )
      }
      return readers.map((read, index) => read(fields[index]))
    },
  }
}

/** As in Apache Commons CSV 1.4, so that keys have the same bytes as those that ksqlDB writes. */
function needsQuotes(text: string, delimiter: string, index: number): boolean {
  if (text === '') return index === 0
  const [first, last] = [text.charAt(0), text.charAt(text.length - 1)]
  if (index === 0 && /[^0-9A-Za-z]/.test(first)) return true
  return first <= '#' || last <= ' ' || text.includes(delimiter) || /["\r\n]/.test(text)
}

/** An empty field without quotes is null. */
function split(line: string, delimiter: string): (string | null)[] {
  if (!line.includes('"')) return line.split(delimiter).map((field) => field || null)
  const fields: (string | null)[] = []
  for (let start = 0; start <= line.length;) {
    const isQuoted = line[start] === '"'
    const close = isQuoted ? closingQuote(line, start) : start
    const next = line.indexOf(delimiter, isQuoted ? close + 1 : start)
    const end = next < 0 ? line.length : next
    if (isQuoted && line.slice(close + 1, end).trim() !== '') {
      throw new EvaluationError(`Expected a delimiter after the quote at position ${close}`)
    }
    fields.push(
      isQuoted
        ? line.slice(start + 1, close).replaceAll('""', '"')
        : line.slice(start, end) || null,
    )
    start = end + 1
  }
  return fields
}

function closingQuote(line: string, open: number): number {
  let close = line.indexOf('"', open + 1)
  while (close >= 0 && line[close + 1] === '"') close = line.indexOf('"', close + 2)
  if (close >= 0) return close
  throw new EvaluationError(`The quote at position ${open} is not closed`)
}
