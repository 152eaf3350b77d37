import { decodeUtf8 } from '@naru/base'
import type { Serde } from '@naru/client'
import { parseJson } from '@naru/data'
import type { Format } from '../catalog/source.ts'
import type { SqlType } from '../types/sql-type.ts'
import { formatDecimal, formatDouble } from '../types/text.ts'
import type { Decimal, Row, SqlMap, SqlValue } from '../types/value.ts'
import { mapKeyOf } from './data-model.ts'
import { readerOf } from './reader.ts'

type Writer = (value: SqlValue) => string

/** The header of Confluent's wire format, which starts with a byte that JSON cannot start with. */
const registryHeaderSize = 5

export function jsonSerde(type: SqlType, format: Format): Serde<SqlValue> {
  const read = readerOf(type)
  const write = writerOf(type, format)
  return {
    serialize: (value) => Buffer.from(write(value)),
    deserialize: (data) =>
      read(parseJson(decodeUtf8(data[0] === 0 ? data.subarray(registryHeaderSize) : data))),
  }
}

function writerOf(type: SqlType, format: Format): Writer {
  const write = presentWriterOf(type, format)
  return (value) => (value === null ? 'null' : write(value as never))
}

/** Times are numbers, as in Kafka Connect. */
function presentWriterOf(type: SqlType, format: Format): (value: never) => string {
  switch (type.kind) {
    case 'STRING':
      return JSON.stringify
    case 'BYTES':
      return (value: Buffer) => `"${value.toString('base64')}"`
    case 'DOUBLE':
      return (value: number) => (Number.isFinite(value) ? formatDouble(value) : `"${value}"`)
    case 'DECIMAL':
      return (value: Decimal) => formatDecimal(value, type.scale)
    case 'ARRAY': {
      const item = writerOf(type.item, format)
      return (items: Row) => `[${items.map(item)}]`
    }
    case 'MAP': {
      const item = writerOf(type.value, format)
      return (map: SqlMap) =>
        `{${[...map].map(([k, v]) => `${JSON.stringify(mapKeyOf(k, format))}:${item(v)}`)}}`
    }
    case 'STRUCT': {
      const labels = type.fields.map(({ name }, i) => `${i > 0 ? ',' : ''}${JSON.stringify(name)}:`)
      const writers = type.fields.map((field) => writerOf(field.type, format))
      return (struct: Row) => {
        let text = '{'
        for (let i = 0; i < writers.length; i++)
          text += labels[i] + (writers[i] as Writer)(struct[i] ?? null)
        return `${text}}`
      }
    }
    default:
      return String
  }
}
