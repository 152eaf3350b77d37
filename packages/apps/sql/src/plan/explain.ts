/** Describes a plan as text: for `EXPLAIN`, and to compare the state of two queries. */
import { identityOf, type Typed, textOf } from '../analyzer/typed.ts'
import type { Semantics } from '../semantics.ts'
import { formatName, formatType } from '../types/sql-type.ts'
import { allSteps, inputsOf, type Step } from './steps.ts'
import { usedColumnsOf } from './used-columns.ts'
import { watermarkLagOf } from './watermarks.ts'

const list = (nodes: readonly Typed[]) => nodes.map(textOf).join(', ')

function options(entries: Record<string, unknown>): string {
  return Object.entries(entries)
    .map(([name, value]) => (value === undefined || value === false ? '' : ` ${name}=${value}`))
    .join('')
}

function lineOf(step: Step): string {
  switch (step.kind) {
    case 'source': {
      const { kind, name, topic } = step.source
      return `SOURCE ${kind} ${formatName(name)}${options({ topic })}`
    }
    case 'filter':
      return `FILTER ${textOf(step.predicate)}`
    case 'project':
      return `PROJECT ${list(step.columns)}`
    case 'explode':
      return `EXPLODE ${list(step.calls)}`
    case 'rekey':
      return `REKEY ${list(step.keys) || 'NULL'}`
    case 'repartition':
      return `REPARTITION ${step.name}`
    case 'join': {
      const foreignKey = step.foreignKey && list(step.foreignKey)
      const condition = step.condition && textOf(step.condition)
      const asOf = step.lookup?.asOf
      return `${asOf ? 'LOOKUP ' : ''}${step.type} JOIN${options({ ...step.within, asOf, foreignKey, condition })}`
    }
    case 'updatingJoin': {
      const [left, right] = step.sides.map(({ keys }) => list(keys))
      const condition = step.condition && textOf(step.condition)
      return `UPDATING ${step.type} JOIN${options({ left, right, condition, ttlMs: step.ttlMs })}`
    }
    case 'retime':
      return `EVENT TIME ${textOf(step.time)}${options({ offsetMs: step.offsetMs || undefined })}`
    case 'window': {
      const { type, time, sizeMs, advanceMs, offsetMs } = step
      const partitionBy = list(step.partitionBy) || undefined
      const details = options({ sizeMs, advanceMs, offsetMs: offsetMs || undefined, partitionBy })
      return `WINDOW ${type} ${textOf(time)}${details}`
    }
    case 'windowResults':
      return `WINDOW RESULTS${options({ proctime: step.usesWallClock })}`
    case 'convertKey':
      return `CONVERT KEY (${step.key.columns.map(({ type }) => formatType(type)).join(', ')})`
    case 'subquery':
      return 'SUBQUERY'
    case 'union':
      return 'UNION ALL'
    case 'rank': {
      const orderBy = step.orderBy.map(
        ({ expression, isDescending, nullsFirst }) =>
          textOf(expression) + (isDescending ? ' DESC' : '') + (nullsFirst ? ' NULLS FIRST' : ''),
      )
      const partitionBy = list(step.partitionBy) || undefined
      return `TOP ${step.limit}${options({ partitionBy, orderBy: orderBy.join(', ') || undefined, ttlMs: step.ttlMs, graceMs: step.graceMs })}`
    }
    case 'over':
      return `OVER ${list(step.calls)}${options({ graceMs: step.graceMs, ttlMs: step.ttlMs })}`
    case 'aggregate': {
      const { type: window, at: _, ...durations } = step.window ?? {}
      const { needsRepartition: repartition, emitsFinal: final } = step
      const details = options({ window, ...durations, repartition, final, ttlMs: step.ttlMs })
      return `AGGREGATE ${list(step.calls)} BY ${list(step.keys)}${details}`
    }
  }
}

/** One line per step, with its inputs indented below it. */
export function explain(step: Step, indent = ''): string {
  const inputs = inputsOf(step).map((input) => explain(input, `${indent}  `))
  return [indent + lineOf(step), ...inputs].join('\n')
}

/** The plan as `EXPLAIN` shows it. */
export const explainQuery = (root: Step, semantics: Semantics) =>
  `SEMANTICS ${semantics}\n${explain(root)}`

/** Whether the step takes a grace period from the watermark, which its line does not show. */
function closesByLag(step: Step): boolean {
  if (step.kind === 'aggregate')
    return step.window !== undefined && step.window.graceMs === undefined
  if (step.kind === 'rank') return step.resultTimeMs !== undefined
  return step.kind === 'updatingJoin' || (step.kind === 'window' && step.type === 'SESSION')
}

/**
 * What a query's stores, internal topics and keys depend on. A query can take over the state of
 * another exactly if these are equal.
 */
export function stateLayout(root: Step): string[] {
  const steps = allSteps(root)
  // Later steps store the rows of a subquery, so even its filters and projections must not change.
  const nested = steps.flatMap((step) => (step.kind === 'subquery' ? explain(step) : []))
  // A join or a repartition keeps only the columns that the query uses.
  const keepsRows = steps.some(({ kind }) =>
    ['join', 'updatingJoin', 'over', 'window', 'repartition'].includes(kind),
  )
  const usedColumns = usedColumnsOf(root)
  const stored = new Set(steps.filter((step) => 'name' in step).flatMap(allSteps))
  const own = steps.flatMap((step) => {
    if (step.kind === 'source') {
      const positions = usedColumns.get(step.source.name)
      const used = step.types.map((type, index) => (positions?.has(index) ? formatType(type) : '-'))
      return lineOf(step) + (keepsRows ? ` (${used.join(', ')})` : '')
    }
    // The lag is part of the layout, because a longer one would reopen windows whose results have
    // been emitted as final.
    const lag = closesByLag(step) ? ` ${inputsOf(step).map(watermarkLagOf)}` : ''
    if (step.kind === 'aggregate')
      return (
        lineOf(step) +
        [...step.keys, ...step.calls].map(identityOf) +
        step.keepsRows +
        step.key.format?.name +
        lag
      )
    if (step.kind === 'rank') return lineOf(step) + step.columns.map(identityOf) + lag
    // The encoding of a key decides its partition, and the stores after it have the same.
    if (step.kind === 'repartition') return `${lineOf(step)} ${step.key.format?.name}`
    // The elements of UNNEST are in the state of the steps after it.
    if (step.kind === 'explode' && stored.has(step)) return step.calls.map(identityOf)
    return ['filter', 'project', 'explode'].includes(step.kind) ? [] : lineOf(step) + lag
  })
  return [...own, ...nested]
}
