/**
 * Companion files hold what a value file lacks. Row n of each file with the same base name belongs
 * to the same record. A null key or value has no file, so such records get a file set of their own.
 */
import type { ConnectHeader, SinkRecord } from '@naru/connect-api'
import {
  type DataSchema,
  type SchemaAndValue,
  simpleHeaderConverter,
  stringifyJson,
  type Value,
} from '@naru/data'
import { rawHeaderSchema } from '@naru/data/internal'
import type { FileFormat } from './formats/format.ts'

export const companionNames = ['keys', 'headers', 'offsets'] as const

export type CompanionName = (typeof companionNames)[number]

export interface Companion {
  readonly name: CompanionName
  readonly format: FileFormat
  /** Whether the file is in {@link detachedDirectory} instead of beside its values. */
  readonly isDetached?: boolean
}

/** Mirrors the directories of the topics, where query engines do not take its files for data. */
export const detachedDirectory = '_commits/_offsets'

const optionalText: DataSchema = { type: 'string', optional: true }

/** A header has `bytes` instead of `value` if it is not text. */
const headersSchema: DataSchema = {
  type: 'array',
  items: {
    type: 'struct',
    name: 'Header',
    fields: [
      { name: 'key', schema: { type: 'string' } },
      { name: 'value', schema: optionalText },
      { name: 'bytes', schema: { type: 'bytes', optional: true } },
    ],
  },
}

export const rowOf: Readonly<Record<CompanionName, (record: SinkRecord) => SchemaAndValue>> = {
  keys: ({ key }) => key,
  headers: ({ headers = [] }) => ({ schema: headersSchema, value: headers.map(toHeaderRow) }),
  offsets: ({ offset, timestamp = null }) => ({ schema: null, value: { offset, timestamp } }),
}

function toHeaderRow(header: ConnectHeader): Value {
  const { key, value } = header
  if (Buffer.isBuffer(value)) return { key, value: null, bytes: value }
  return {
    key,
    value: simpleHeaderConverter.serialize('', header)?.toString() ?? null,
    bytes: null,
  }
}

/** Also reads the rows of Confluent's sink, whose values have any type. */
export function fromHeaderRow(row: Value): ConnectHeader {
  const { key, value = null, bytes = null } = row as Record<string, Value>
  const raw = typeof bytes === 'string' ? Buffer.from(bytes, 'base64') : (bytes ?? value)
  if (Buffer.isBuffer(raw)) return { key: String(key), schema: rawHeaderSchema, value: raw }
  const text = raw === null || typeof raw === 'string' ? raw : stringifyJson(raw)
  return { key: String(key), schema: optionalText, value: text }
}
