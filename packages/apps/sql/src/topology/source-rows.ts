/** Between the records of a source's topic and its rows. */

import { decodeUtf8 } from '@naru/base'
import type { RecordPosition, StreamRecord } from '@naru/streams'
import { checkComputedTime } from '../analyzer/computed-time.ts'
import {
  type Column,
  type Computation,
  determinesTime,
  type Source,
  systemColumns,
  valueColumns,
} from '../catalog/source.ts'
import { EvaluationError } from '../errors.ts'
import { compile } from '../expressions/compile.ts'
import { type Key, valuesOf, windowOf } from '../formats/row-serde.ts'
import { compileTimestampParser } from '../functions/time-patterns.ts'
import type { ComputedColumnDefinition, StatementOf } from '../parser/ast.ts'
import { parseStatement } from '../parser/parse.ts'
import type { Positions } from '../plan/used-columns.ts'
import { semanticsKey } from '../semantics.ts'
import type { Row, SqlValue } from '../types/value.ts'

export type KeyedRecord = StreamRecord<Key | null, Row | null>

/** Where a record was read. A row that comes from a state store has no position. */
export interface Origin {
  readonly recordMetadata?: Omit<RecordPosition, 'topic'> | undefined
}

type Getter = (record: KeyedRecord, origin: Origin) => SqlValue

const bigintOf = (value: number | undefined) => (value === undefined ? null : BigInt(value))

const systemGetters: readonly Getter[] = [
  ({ timestamp }) => BigInt(timestamp),
  (_, { recordMetadata }) => recordMetadata?.partition ?? null,
  (_, { recordMetadata }) => recordMetadata?.offset ?? null,
  ({ key }) => bigintOf(windowOf(key)?.start),
  ({ key }) => bigintOf(windowOf(key)?.end),
]

function getterOf(column: Column, columns: readonly Column[], now?: () => number): Getter {
  const { role, header } = column
  const index = columns.filter((other) => other.role === role).indexOf(column)
  if (role === 'key') return ({ key }) => (key && valuesOf(key)[index]) ?? null
  if (role === 'value') return ({ value }) => value?.[index] ?? null
  if (role === 'proctime') return () => now?.() ?? null
  // `timestampReader` has already evaluated the expression, and made it the record's timestamp.
  if (role === 'computed')
    return ({ timestamp }) => (column.type.kind === 'BIGINT' ? BigInt(timestamp) : timestamp)
  if (header === undefined)
    return ({ headers }) =>
      headers.map(({ key, rawKey, value }) => [rawKey ? decodeUtf8(rawKey) : key, value])
  return ({ headers }) => headers.findLast(({ key }) => key === header)?.value ?? null
}

/** Builds rows of `systemColumns` and the source's columns. Those not in `positions` are NULL. */
export function rowBuilder(
  { columns }: Pick<Source, 'columns'>,
  now?: () => number,
  positions?: Positions,
): (record: KeyedRecord, origin: Origin) => Row {
  const getters = [...systemGetters, ...columns.map((column) => getterOf(column, columns, now))]
  const used = getters.flatMap((get, index) =>
    (positions?.has(index) ?? true) ? { get, index } : [],
  )
  const empty = [...systemColumns, ...columns].map((): SqlValue => null)
  return (record, origin) => {
    const row = empty.slice()
    for (const { get, index } of used) row[index] = get(record, origin)
    return row
  }
}

/**
 * Reads the event time from a column, if the source has one. A tombstone lacks it and keeps its
 * timestamp, which a source of Streams limits to the time of its partition.
 */
export function timestampReader(source: Source): ((record: KeyedRecord) => number) | undefined {
  if (source.timestamp === undefined) return undefined
  const { columns } = source
  const { column: name, format } = source.timestamp
  const column = columns.find((candidate) => candidate.name === name) as Column
  const get = column.computation
    ? computedGetterOf(source, column.computation)
    : getterOf(column, columns)
  const needsValue = valueColumns(source).some((it) => determinesTime(source, it.name))
  const toMillis = format === undefined ? Number : compileTimestampParser(format)
  return (record) => {
    if (record.value === null && needsValue) return Math.max(0, record.timestamp)
    const value = get(record, {})
    if (value === null) throw new EvaluationError(`The timestamp column ${name} is NULL`)
    return toMillis(value as string)
  }
}

/** The getter throws if the expression fails, so that the record fails too. */
function computedGetterOf(source: Source, { inputs, semantics }: Computation): Getter {
  const { columns } = parseStatement(source.statement) as StatementOf<'createSource'>
  const { expression } = columns.find(
    ({ name }) => name === source.timestamp?.column,
  ) as ComputedColumnDefinition
  const read = source.columns.filter(({ name }) => inputs.includes(name))
  const getters = read.map((column) => getterOf(column, source.columns))
  const evaluate = compile(checkComputedTime(expression, read, semantics), {
    properties: { [semanticsKey]: semantics },
    now: () => 0,
    isStored: true,
    onError(error) {
      throw error
    },
  })
  return (record, origin) => evaluate(getters.map((get) => get(record, origin)))
}
