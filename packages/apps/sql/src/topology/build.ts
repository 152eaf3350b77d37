/** Translates each step of a plan to operators of the Streams DSL. */
import { isComputed } from '../catalog/source.ts'
import { type Key, sourceSerdes } from '../formats/row-serde.ts'
import {
  type FilterStep,
  isFold,
  type SourceStep,
  type Step,
  type WindowResultsStep,
} from '../plan/steps.ts'
import type { Row } from '../types/value.ts'
import { buildAggregate } from './aggregate.ts'
import { buildClockWindows } from './clock-windows.ts'
import { failurePolicyOf, RecordError } from './failure-policy.ts'
import { buildGroupAggregate } from './group-aggregates.ts'
import { buildJoin } from './join.ts'
import { buildConvertKey, buildRekey, buildRepartition, buildUnion } from './keys.ts'
import { buildOver } from './over.ts'
import { buildRank } from './rank.ts'
import { explosionOf, predicateOf, projectionOf } from './row-steps.ts'
import {
  type BuildContext,
  inTime,
  mapRecords,
  type Stream,
  stateSerdes,
  type Table,
} from './runtime.ts'
import { buildSessions } from './sessions.ts'
import { isOfResult } from './skips.ts'
import { type KeyedRecord, type Origin, rowBuilder, timestampReader } from './source-rows.ts'
import { buildUpdatingJoin } from './updating-join.ts'
import { buildRetime, buildWindowResults, buildWindows } from './windows.ts'

/** @param store Names a store for the rows of a table's last projection. */
export function buildStep(step: Step, context: BuildContext, store?: string): Stream | Table {
  const build = (input: Step) => buildStep(input, context)
  const recordsOf = (input: Step) => toStream(input, build(input))
  if (isFusible(step)) return buildFused(step, context)
  switch (step.kind) {
    case 'source':
      return buildSourceTable(step, context)
    case 'join':
      return buildJoin(step, build, context)
    case 'updatingJoin':
      return buildUpdatingJoin(step, build, context)
    case 'retime':
      return buildRetime(step, build(step.input) as Stream, context)
    case 'window':
      return (step.type === 'SESSION' ? buildSessions : buildWindows)(
        step,
        build(step.input) as Stream,
        context,
      )
    case 'windowResults':
      if (step.usesWallClock)
        return buildClockWindows(step, build(step.input.input) as Stream, context)
      return buildOnce(context.repeatedWindows.get(step) ?? step, context)
    case 'rekey':
      return buildRekey(step, recordsOf(step.input), context)
    case 'convertKey':
      return buildConvertKey(step, recordsOf(step.input), context)
    case 'union':
      return buildUnion(step, step.inputs.map(recordsOf))
    case 'subquery': {
      // This identity step lets a later join store the subquery's rows, instead of computing them
      // again for each lookup.
      const options = { ...stateSerdes(step), name: step.name, immutableValues: true }
      return (build(step.input) as Table).transformValues<Row>(() => (row) => row, options)
    }
    case 'rank':
      return buildRank(step, build(step.input), context)
    case 'over':
      return buildOver(step, build(step.input) as Stream, context)
    case 'filter': {
      const matches = filterOf(step, context)
      return (build(step.input) as Table).filter((_key, row) => matches(row))
    }
    case 'project': {
      const options = { ...stateSerdes(step), store, immutableValues: true }
      return (build(step.input) as Table).mapValues(projectionOf(step, context), options)
    }
    case 'explode':
      return (build(step.input) as Stream).flatMapValues<Row | null>(explosionOf(step, context))
    case 'repartition':
      return buildRepartition(step, recordsOf(step.input))
    case 'aggregate':
      return (isFold(step) ? buildAggregate : buildGroupAggregate)(step, build(step.input), context)
  }
}

function buildOnce(step: WindowResultsStep, context: BuildContext): Stream {
  const results =
    context.windowResults.get(step) ??
    buildWindowResults(step, buildStep(step.input, context) as Table)
  context.windowResults.set(step, results)
  return results
}

export const toStream = (step: Step, built: Stream | Table) =>
  (step.isTable ? (built as Table).toStream() : built) as Stream

function filterOf(step: FilterStep, context: BuildContext): (row: Row | null) => boolean {
  const matches = predicateOf(step, context)
  if (!step.isOfJoinKey) return matches
  return (row) => {
    if (matches(row)) return true
    if (row !== null) context.onDropped({ reason: 'nullKey' })
    return false
  }
}

/** The records of a node, and the steps that have yet to be applied to them. */
interface Fusion {
  readonly records: Stream
  /** Returns undefined for a row that a filter removes. */
  rowOf(record: KeyedRecord, origin: Origin): Row | null | undefined
}

const isFusible = ({ kind, isTable }: Step) =>
  !isTable && ['source', 'filter', 'project', 'subquery'].includes(kind)

/** Runs consecutive stateless steps in one processor, to avoid allocating a record per step. */
function buildFused(step: Step, context: BuildContext): Stream {
  const { records, rowOf } = fusionOf(step, context)
  const processor = mapRecords(context, (record, origin) => {
    const { key, timestamp, headers } = record
    const value = rowOf(record, origin)
    return value === undefined ? undefined : { key, value, timestamp, headers }
  })
  return records.processValues<Row | null>(processor, inTime)
}

function fusionOf(step: Step, context: BuildContext): Fusion {
  const after = (input: Step, apply: (row: Row | null) => Row | null | undefined): Fusion => {
    const { records, rowOf } = fusionOf(input, context)
    return {
      records,
      rowOf(record, origin) {
        const row = rowOf(record, origin)
        return row === undefined ? undefined : apply(row)
      },
    }
  }
  switch (step.kind) {
    case 'source':
      return readSource(step, context)
    case 'subquery':
      return fusionOf(step.input, context)
    case 'project':
      return after(step.input, projectionOf(step, context))
    case 'filter': {
      const matches = filterOf(step, context)
      return after(step.input, (row) => (matches(row) ? row : undefined))
    }
    default:
      return { records: buildStep(step, context) as Stream, rowOf: ({ value }) => value }
  }
}

function readSource({ source, isTable }: SourceStep, context: BuildContext): Fusion {
  const { topic } = source
  const used = context.usedColumns.get(source.name)
  const build = rowBuilder(source, context.now, used)
  const records = context.builder.stream<Key | null, Row | null>(topic, {
    ...sourceSerdes(source, context.registry, used),
    timestampExtractor: timestampReader(source),
    delayMs: source.delayMs,
    isUnordered: source.isUnordered,
    hasPriority: isTable,
    isComputed: isTable && isComputed(source),
    estimatesDeletions: isTable && source.estimatesDeletions,
  })
  const rowOf: Fusion['rowOf'] = (record, origin) => {
    if (isTable && record.key === null)
      throw new RecordError(`The record has no key, which the table ${source.name} requires`)
    return record.value && build(record, origin)
  }
  return { records, rowOf }
}

function buildSourceTable(step: SourceStep, context: BuildContext): Table {
  const { name } = step
  const rows = buildFused(step, context)
  const store = step.isStored ? name : undefined
  const serdes = stateSerdes(step)
  // A cache forwards a row after its input record has been processed. If the row then failed, that
  // record could no longer be skipped, or written to the dead-letter topic.
  const caching = failurePolicyOf(context) !== 'dead-letter' && !context.skips?.some(isOfResult)
  return rows.toTable({ ...serdes, name, store, caching, immutableValues: true })
}
