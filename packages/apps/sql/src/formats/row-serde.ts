/**
 * Converts between rows and the keys and values of a topic. Unless its format `keepsNulls`, a bare
 * NULL value is the same as a tombstone.
 */
import type { Serde } from '@naru/client'
import type { SchemaRegistryClient } from '@naru/serdes'
import { type Windowed, windowedSerdes } from '@naru/streams'
import {
  determinesTime,
  type KeyWindow,
  keyColumns,
  type Source,
  systemColumns,
  valueColumns,
} from '../catalog/source.ts'
import { maxRecordBytes } from '../functions/limits.ts'
import type { Row, SqlValue } from '../types/value.ts'
import { isUnwrapped, type Payload, readColumns, readType, usesRegistry } from './capabilities.ts'
import { delimitedSerde } from './delimited.ts'
import { jsonSerde } from './json.ts'
import { kafkaKeySerde, kafkaSerde } from './kafka.ts'
import { bareProtobufSerde, mapResult, registrySerde } from './schema-serdes.ts'
import { requireRegistry } from './schemas.ts'

/** The values of the key columns, and the window if the source has one. */
export type Key = Row | Windowed<Row>

export const valuesOf = (key: Key): Row => ('window' in key ? key.key : key)
export const windowOf = (key: Key | null) =>
  key !== null && 'window' in key ? key.window : undefined

/** A serde for a key or value without columns, which ignores the bytes. */
function ignoring(result: Row | null): Serde<Row> {
  return { serialize: () => Buffer.alloc(0), deserialize: () => result as Row }
}

/**
 * Pass values through `nullIfBare` before serializing them.
 * A NULL key has bytes of its own, if `holdsNullKey`.
 */
export function rowSerde(
  payload: Payload,
  topic = '',
  registry?: SchemaRegistryClient,
): Serde<Row> {
  const { columns, format } = payload
  if (columns.length === 0) return ignoring(payload.isKey ? null : [])
  if (format.name === 'DELIMITED') return delimitedSerde(readColumns(payload), format)
  const serde = valueSerde(payload, topic, registry)
  if (!isUnwrapped(payload)) return serde as Serde<Row>
  const hasNull = payload.isKey || format.keepsNulls
  const wrap = (value: SqlValue) => (value === null && !hasNull ? null : [value]) as Row
  return {
    serialize: (row, context) => serde.serialize(row[0] ?? null, context),
    deserialize: (data, context) => mapResult(serde.deserialize(data, context), wrap),
  }
}

function valueSerde(payload: Payload, topic: string, registry: SchemaRegistryClient | undefined) {
  const { format } = payload
  if (usesRegistry(format)) return registrySerde(payload, topic, requireRegistry(registry, format))
  if (format.name === 'PROTOBUF_NOSR') return bareProtobufSerde(payload)
  if (format.name !== 'KAFKA') return jsonSerde(readType(payload), format)
  return (payload.isKey ? kafkaKeySerde : kafkaSerde)(readType(payload))
}

/** Returns null for a row that has no bytes: a single NULL that is not wrapped in a record. */
export function nullIfBare(payload: Payload): (row: Row | null) => Row | null {
  if (payload.format.keepsNulls && !payload.isKey) return (row) => row
  if (payload.columns.length === 0) return () => null
  const isBare = isUnwrapped(payload) && (payload.isKey || payload.format.name !== 'DELIMITED')
  return isBare ? (row) => ((row?.[0] ?? null) === null ? null : row) : (row) => row
}

export function withWindow(serde: Serde<Row>, window: KeyWindow | undefined): Serde<Key> {
  if (window === undefined) return serde
  return window.sizeMs === undefined
    ? windowedSerdes.session(serde)
    : windowedSerdes.time(serde, window.sizeMs)
}

type Layout = Pick<Source, 'columns' | 'keyFormat' | 'valueFormat'>

export function payloadsOf(source: Layout): [key: Payload, value: Payload] {
  return [
    { columns: keyColumns(source), format: source.keyFormat, isKey: true },
    { columns: valueColumns(source), format: source.valueFormat, isKey: false },
  ]
}

/**
 * @param used For serdes that only deserialize: the positions to convert, in a row of
 *   `systemColumns` and the source's columns. The key and the event time are always converted.
 */
export function sourceSerdes(
  source: Source,
  registry: SchemaRegistryClient | undefined,
  used?: ReadonlySet<number>,
) {
  const [key, value] = payloadsOf(source)
  const isSkipped = (name: string, index: number) =>
    used?.has(systemColumns.length + index) === false && !determinesTime(source, name)
  const skipped = new Set(source.columns.map(({ name }) => name).filter(isSkipped))
  return {
    keySerde: withWindow(bounded(rowSerde(key, source.topic, registry)), source.window),
    valueSerde: bounded(rowSerde({ ...value, skipped }, source.topic, registry)),
  }
}

function bounded(serde: Serde<Row>): Serde<Row> {
  return {
    serialize: (row, context) => serde.serialize(row, context),
    deserialize(data, context) {
      if (data.length <= maxRecordBytes) return serde.deserialize(data, context)
      throw new RangeError(
        `A key or value must have <= ${maxRecordBytes} bytes, got ${data.length}`,
      )
    },
  }
}

/**
 * The bytes of a record of a source without windows. A column that `values` lacks is NULL, or gets
 * the default of a required field. A value in the format KAFKA becomes a tombstone.
 */
export async function serializeRow(
  source: Source,
  values: ReadonlyMap<string, SqlValue>,
  registry: SchemaRegistryClient | undefined,
): Promise<{ key: Buffer | null; value: Buffer | null }> {
  const serialize = async (payload: Payload) => {
    const { topic } = source
    const given = payload.columns.map(({ name }) => values.get(name)) as Row
    if (payload.format.name === 'KAFKA' && given[0] === undefined) return null
    const row = nullIfBare(payload)(given)
    return row && rowSerde(payload, topic, registry).serialize(row, { topic, isKey: payload.isKey })
  }
  const [key, value] = payloadsOf(source)
  return { key: await serialize(key), value: await serialize(value) }
}
