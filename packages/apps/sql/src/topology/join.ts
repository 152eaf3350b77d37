/**
 * Builds a `JoinStep` with the joins of the Streams DSL. A stream that joins a table by event time
 * reads a version store. See "Tables that a stream looks up" in docs/internals/WATERMARKS.md.
 */
import { compile, compileRow } from '../expressions/compile.ts'
import { type Key, valuesOf } from '../formats/row-serde.ts'
import { keepsLatestRow } from '../plan/ranking.ts'
import { allSteps, type JoinStep, localSteps, type Step } from '../plan/steps.ts'
import { timedSourcesOf } from '../plan/watermarks.ts'
import { millisPerDay, type Row } from '../types/value.ts'
import { type BuildContext, type Stream, stateSerdes, type Table } from './runtime.ts'

type Joiner = (left: Row | null, right: Row | null, key: Key | null) => Row | null
type Sides = [Stream | Table, Stream | Table]

/** The store that a foreign-key join keeps its result in. */
const resultStore = ({ name }: JoinStep) => `${name}-result`

const methods = { INNER: 'join', LEFT: 'leftJoin', RIGHT: 'leftJoin', OUTER: 'outerJoin' } as const

export function buildJoin(
  step: JoinStep,
  build: (input: Step) => Stream | Table,
  context: BuildContext,
): Stream | Table {
  const { name, type, within, foreignKey, condition } = step
  const nullRow = ({ types }: Step): Row => types.map(() => null)
  const [noLeft, noRight] = [nullRow(step.left), nullRow(step.right)]
  const noKey = nullRow(step).slice(noLeft.length + noRight.length)
  const join: Joiner = (left, right, key) =>
    (left ?? noLeft).concat(right ?? noRight, key ? valuesOf(key).slice(0, noKey.length) : noKey)
  // A right join is a left join with the sides exchanged.
  const isFlipped = type === 'RIGHT'
  const [first, second] = isFlipped ? [step.right, step.left] : [step.left, step.right]
  const joinSides: Joiner = isFlipped ? (right, left, key) => join(left, right, key) : join
  const matches = condition && compile(condition, context)
  const joiner = matches ? onlyIf(matches, joinSides) : joinSides
  const isVersioned = step.lookup?.asOf === 'eventTime'
  const other = isVersioned ? (withEveryRow(second) ?? unstored(second)) : second
  const sides: Sides = [build(first), build(other)]
  const [a, b] =
    type === 'OUTER' && !step.hasKeyFlag ? withoutNullKeys(step, sides, context) : sides
  if (within !== undefined) {
    const { beforeMs, afterMs, graceMs = Math.max(0, millisPerDay - beforeMs - afterMs) } = within
    const joined = (a as Stream)[methods[type] as 'outerJoin'](b as Stream, joinSides, {
      ...stateSerdes(first),
      name,
      otherValueSerde: stateSerdes(second).valueSerde,
      immutableValues: true,
      condition:
        matches && ((own, other, key) => matches(joinSides(own, other, key) as Row) === true),
      window: isFlipped
        ? { beforeMs: afterMs, afterMs: beforeMs, graceMs }
        : { beforeMs, afterMs, graceMs },
      emitUnmatched: within.graceMs === undefined ? 'immediately' : 'onWindowClose',
    })
    if (type !== 'OUTER') return joined
    const [left, right] = (sides as Stream[]).map((side) =>
      side.filter((key, row) => row !== null && hasNull(key)),
    ) as [Stream, Stream]
    return joined
      .merge(left.mapValues((row, key) => join(row, null, key)))
      .merge(right.mapValues((row, key) => join(null, row, key)))
  }
  const method = methods[type] as 'leftJoin'
  if (!step.isTable) {
    const usesFirstVersion = step.lookup?.asOf === 'eventTime' && step.lookup.usesFirstVersion
    return (a as Stream)[method](b as Table, joiner, {
      ...stateSerdes(first),
      ...step.lookup,
      name,
      firstVersionBefore: usesFirstVersion ? context.createdAt : undefined,
      onBeforeFirstVersion: (time) => context.warn(beforeFirstVersion(time)),
      onUnmatched: unmatchedHint(step, context),
    })
  }
  const options = { ...stateSerdes(step), name }
  const joinRows = joiner as (left: Row, right: Row | null, key: Key) => Row
  if (foreignKey === undefined) return (a as Table)[method](b as Table, joinRows, options)
  const evaluate = compileRow(foreignKey, context)
  const keyOf = (row: Row) => {
    const key = evaluate(row)
    return key.includes(null) ? null : key
  }
  return (a as Table)[method](b as Table, joinRows, {
    ...options,
    foreignKey: keyOf,
    store: resultStore(step),
  })
}

/** A row without a match is no error. But if the keys differ in their format, no row has one. */
function unmatchedHint({ right }: JoinStep, context: BuildContext): (key: Key | null) => void {
  let isReported = false
  return (key) => {
    if (isReported || key === null) return
    isReported = true
    const tables = timedSourcesOf(right).join(', ')
    context.hint(
      `The join leaves out a row, because ${tables} has no match for the key ${valuesOf(key)}. Select from ${tables} to see its keys`,
    )
  }
}

const beforeFirstVersion = (time: number) =>
  `The row of ROWTIME ${time} has no match, because the table got its key only later. Load the ` +
  'table before you create the query, and join it without FOR SYSTEM_TIME, or AS OF PROCTIME()'

/**
 * Removes the stores of the subqueries that join tables, so that a lookup by event time evaluates
 * the join over the versions of its sides. If the sides' updates arrive out of order, a store of
 * the join's results lacks the version for the time between them.
 */
function unstored(step: Step): Step {
  if (!localSteps(step).some(({ kind }) => kind === 'join')) return step
  if (step.kind === 'subquery') return unstored(step.input)
  if (step.kind === 'filter' || step.kind === 'project')
    return { ...step, input: unstored(step.input) }
  if (step.kind !== 'join' || step.foreignKey !== undefined) return step
  return { ...step, left: unstored(step.left), right: unstored(step.right) }
}

const statelessKinds: readonly Step['kind'][] = [
  'source',
  'filter',
  'project',
  'explode',
  'rekey',
  'repartition',
  'subquery',
  'union',
]

/**
 * If the table is a `ROW_NUMBER` subquery that keeps the latest row of a stream per key, makes it
 * emit every row. The ranking would drop a row that arrives after a newer one, although a lookup
 * for an earlier time needs it. The version store finds the latest row as of any time by itself.
 *
 * Undefined for other tables, and if a step with state precedes the ranking. A version store treats
 * the last update of such a table as its latest, whatever its timestamp.
 */
function withEveryRow(step: Step): Step | undefined {
  if (step.kind === 'subquery') return withEveryRow(step.input)
  if (step.kind === 'filter' || step.kind === 'project') {
    const input = withEveryRow(step.input)
    return input && { ...step, input }
  }
  if (step.kind !== 'rank' || !keepsLatestRow(step)) return undefined
  const isStateless = allSteps(step.input).every(
    ({ kind, isTable }) => !isTable && statelessKinds.includes(kind),
  )
  return isStateless ? { ...step, emitsEveryRow: true } : undefined
}

/** A row has at most one match in a table, so it is unmatched if that one fails the condition. */
function onlyIf(matches: (row: Row) => unknown, join: Joiner): Joiner {
  return (own, other, key) => {
    const row = join(own, other, key)
    return other === null || matches(row as Row) === true ? row : join(own, null, key)
  }
}

const hasNull = (key: Key | null) => key !== null && valuesOf(key).includes(null)

/**
 * Keeps the keys with a NULL from matching each other in a full join. For streams, `buildJoin` adds
 * those rows to the result as unmatched. For tables without the key flag (see `needsKeyFlag`), both
 * unmatched rows would have the same key, so the right one is dropped and reported.
 */
function withoutNullKeys(step: JoinStep, [left, right]: Sides, context: BuildContext): Sides {
  if (!step.isTable)
    return [left, right].map((side) => (side as Stream).filter((key) => !hasNull(key))) as Sides
  const isKept = (key: Key) => {
    if (hasNull(key))
      context.skip('A right row of a full join is omitted, because its key has a NULL')
    return !hasNull(key)
  }
  return [left, (right as Table).filter(isKept)]
}
