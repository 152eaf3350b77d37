/** The steps that give records another key, or move them to its partition. */
import { findAll, type Typed } from '../analyzer/typed.ts'
import { systemColumns } from '../catalog/source.ts'
import { compile, compileRow } from '../expressions/compile.ts'
import { type Key, valuesOf, windowOf } from '../formats/row-serde.ts'
import type { ConvertKeyStep, RekeyStep, RepartitionStep, UnionStep } from '../plan/steps.ts'
import { type Converter, castBetween } from '../types/cast.ts'
import type { Field } from '../types/sql-type.ts'
import type { Row } from '../types/value.ts'
import { keyEncoder } from './row-stores.ts'
import { type BuildContext, mapRecords, type Stream, stateSerdes, type Table } from './runtime.ts'
import { rowBuilder } from './source-rows.ts'

export function buildRekey(step: RekeyStep, input: Stream, context: BuildContext): Stream {
  const evaluate = compileRow(step.keys, context)
  const withoutValue = keysWithoutValue(step, context)
  const keyOf = (key: Key | null, value: Row | null): Key | null => {
    const values = value === null ? withoutValue(key) : evaluate(value)
    if (values.length === 0 || (values.length === 1 && values[0] === null)) return null
    const window = windowOf(key)
    return window === undefined ? values : { key: values, window }
  }
  const rekey = mapRecords(context, (record) => ({
    ...record,
    key: keyOf(record.key, record.value),
  }))
  return input.processValues<Row | null>(rekey, { keepsTimestamps: true })
}

/** For a record without a value, only the expressions over its old key can be computed. */
function keysWithoutValue(
  { input, keys }: RekeyStep,
  context: BuildContext,
): (key: Key | null) => Row {
  const columns = input.kind === 'source' ? input.source.columns : []
  const isValue = (node: Typed) =>
    node.kind === 'slot' && columns[node.index - systemColumns.length]?.role !== 'key'
  const evaluators = keys.map((key) =>
    findAll(key, isValue).length > 0 ? undefined : compile(key, context),
  )
  const rowOf = rowBuilder({ columns })
  return (key) => {
    const row = rowOf({ key, value: null, timestamp: 0, headers: [] }, {})
    return evaluators.map((evaluate) => evaluate?.(row) ?? null)
  }
}

export function buildConvertKey(
  step: ConvertKeyStep,
  input: Stream,
  context: BuildContext,
): Stream {
  const readers = step.positions.map((position, index) => {
    const [from, to] = [step.input.key.columns[position], step.key.columns[index]] as [Field, Field]
    const convert = castBetween(from.type, to.type) as Converter
    return (values: Row) => convert(values[position] ?? null)
  })
  const keyOf = (key: Key | null): Key | null => {
    if (key === null || readers.length === 0) return null
    const values = readers.map((read) => read(valuesOf(key)))
    if (step.flaggedSide) values.push(step.flaggedSide === 'right' && values.includes(null) ? 1 : 0)
    const window = windowOf(key)
    return window === undefined ? values : { key: values, window }
  }
  return input.processValues<Row | null>(
    mapRecords(context, (record) => ({ ...record, key: keyOf(record.key) })),
    { keepsTimestamps: true },
  )
}

export function buildRepartition(step: RepartitionStep, input: Stream): Stream | Table {
  const { name, keepsNullKeys: keepNullKeys } = step
  const serdes = stateSerdes(step)
  const moved = input.repartition({ ...serdes, name, keepNullKeys, hasPriority: step.isTable })
  return step.isTable
    ? moved.toTable({ ...serdes, name: `${name}-table`, immutableValues: true })
    : moved
}

/** @param inputs The records of each input; for a table, its upserts. */
export function buildUnion(step: UnionStep, inputs: readonly Stream[]): Stream {
  const keyed = step.inputs.map(({ isTable, key: layout }, index): Stream => {
    const input = inputs[index] as Stream
    if (!isTable) return input
    const encode = keyEncoder(layout)
    return input.selectKey<Key | null>((key) => [index, Buffer.from(encode(key as Key), 'latin1')])
  })
  return keyed.reduce((merged, input) => merged.merge(input))
}
