/** Translates each step of a plan to operators of the Streams DSL. */
import type { ProcessorSupplier } from '@naru/streams'
import { findAll, type Typed } from '../analyzer/typed.ts'
import { systemColumns } from '../catalog/source.ts'
import { compile, compileRow } from '../expressions/compile.ts'
import { type Key, sourceSerdes, windowOf } from '../formats/row-serde.ts'
import type { RekeyStep, RepartitionStep, SourceStep, Step } from '../plan/steps.ts'
import type { Row } from '../types/value.ts'
import { buildAggregate } from './aggregate.ts'
import { buildJoin } from './join.ts'
import { explodeRecords, predicateOf, projectionOf } from './row-steps.ts'
import { type BuildContext, type Stream, stateSerdes, type Table } from './runtime.ts'
import { type KeyedRecord, type Origin, rowBuilder, timestampReader } from './source-rows.ts'

/** @param store Names a store for the rows of a table's last projection. */
export function buildStep(step: Step, context: BuildContext, store?: string): Stream | Table {
  const build = (input: Step) => buildStep(input, context)
  switch (step.kind) {
    case 'source':
      return buildSource(step, context)
    case 'join':
      return buildJoin(step, build, context)
    case 'rekey':
      return buildRekey(step, context)
    case 'filter': {
      const matches = predicateOf(step, context)
      return (build(step.input) as Stream).filter((_key, row) => matches(row))
    }
    case 'project': {
      const options = { ...stateSerdes(step), store, immutableValues: true }
      return (build(step.input) as Table).mapValues(projectionOf(step, context), options)
    }
    case 'explode':
      return (build(step.input) as Stream).processValues<Row | null>(explodeRecords(step, context))
    case 'repartition':
      return buildRepartition(step, build(step.input))
    case 'aggregate':
      return buildAggregate(step, build(step.input), context)
  }
}

export const toStream = (step: Step, built: Stream | Table) =>
  (step.isTable ? (built as Table).toStream() : built) as Stream

/** A processor that maps each record to at most one. It knows the position of the record. */
export function mapRecords(
  { tasks }: BuildContext,
  map: (record: KeyedRecord, origin: Origin) => KeyedRecord | undefined,
): ProcessorSupplier<Key | null, Row | null> {
  return (task) => {
    tasks.add(task)
    return {
      process(record) {
        const result = map(record, task)
        if (result !== undefined) task.forward(result)
      },
      close: () => void tasks.delete(task),
    }
  }
}

function buildSource(step: SourceStep, context: BuildContext): Stream | Table {
  const { source, isTable } = step
  const { columns, timestamp, topic } = source
  const rowOf = rowBuilder(source, step.isUsed)
  const toRow = mapRecords(context, (record, origin) => ({
    key: record.key,
    value: record.value && rowOf(record, origin),
    timestamp: record.timestamp,
    headers: record.headers,
  }))
  const rows = context.builder
    .stream<Key | null, Row | null>(topic, {
      ...sourceSerdes(source, context.registry),
      timestampExtractor: timestamp && timestampReader(columns, timestamp),
      hasPriority: isTable,
    })
    .processValues<Row | null>(toRow)
  if (!isTable) return rows

  const name = `table-${source.name}`
  const store = step.isStored ? name : undefined
  return rows.toTable({ ...stateSerdes(step), name, store, immutableValues: true })
}

function buildRekey(step: RekeyStep, context: BuildContext): Stream {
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
  return (buildStep(step.input, context) as Stream).processValues<Row | null>(rekey)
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

function buildRepartition(step: RepartitionStep, input: Stream | Table): Stream | Table {
  const { name, keepsNullKeys: keepNullKeys } = step
  const serdes = stateSerdes(step)
  const moved = toStream(step.input, input).repartition({
    ...serdes,
    name,
    keepNullKeys,
    hasPriority: step.isTable,
  })
  return step.isTable
    ? moved.toTable({ ...serdes, name: `${name}-table`, immutableValues: true })
    : moved
}
