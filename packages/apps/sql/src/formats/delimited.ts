/** One record of RFC 4180. An empty field is NULL. */
import { decodeUtf8, encodeUtf8 } from '@naru/base'
import type { Serde } from '@naru/client'
import { EvaluationError } from '../errors.ts'
import { type Field, isTemporal } from '../types/sql-type.ts'
import { formatValue } from '../types/text.ts'
import type { Row } from '../types/value.ts'
import { readerOf } from './reader.ts'

export function delimitedSerde(columns: readonly Field[], delimiter = ','): Serde<Row> {
  const readers = columns.map(({ name, type }) => readerOf(type, name))
  return {
    serialize(row) {
      const fields = columns.map(({ type }, index) => {
        const value = row[index] ?? null
        if (value === null) return ''
        const text = isTemporal(type) ? String(value) : formatValue(value, type)
        return needsQuotes(text, delimiter, index) ? `"${text.replaceAll('"', '""')}"` : text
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
      return readers.map((read, index) => read(fields[index] || null))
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

function split(line: string, delimiter: string): string[] {
  if (!line.includes('"')) return line.split(delimiter)
  const fields: string[] = []
  for (let start = 0; start <= line.length;) {
    const isQuoted = line[start] === '"'
    const close = isQuoted ? closingQuote(line, start) : start
    const next = line.indexOf(delimiter, isQuoted ? close + 1 : start)
    const end = next < 0 ? line.length : next
    if (isQuoted && line.slice(close + 1, end).trim() !== '') {
      throw new EvaluationError(`Expected a delimiter after the quote at position ${close}`)
    }
    fields.push(
      isQuoted ? line.slice(start + 1, close).replaceAll('""', '"') : line.slice(start, end),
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
