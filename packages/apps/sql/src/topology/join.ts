import { compile, type EvaluationContext } from '../expressions/compile.ts'
import { type Key, valuesOf } from '../formats/row-serde.ts'
import type { JoinStep, Step } from '../plan/steps.ts'
import { millisPerDay, type Row } from '../types/value.ts'
import { type Stream, stateSerdes, type Table } from './runtime.ts'

type Joiner = (left: Row | null, right: Row | null, key: Key | null) => Row | null

/** The store that a foreign-key join keeps its result in. */
const resultStore = ({ name }: JoinStep) => `${name}-result`

const methods = { INNER: 'join', LEFT: 'leftJoin', RIGHT: 'leftJoin', OUTER: 'outerJoin' } as const

export function buildJoin(
  step: JoinStep,
  build: (input: Step) => Stream | Table,
  context: EvaluationContext,
): Stream | Table {
  const { name, type, within, foreignKey } = step
  const nullRow = ({ types }: Step): Row => types.map(() => null)
  const [noLeft, noRight] = [nullRow(step.left), nullRow(step.right)]
  const join: Joiner = (left, right, key) =>
    (left ?? noLeft).concat(right ?? noRight, [(key && valuesOf(key)[0]) ?? null])
  // A right join is a left join with the sides exchanged.
  const isFlipped = type === 'RIGHT'
  const [first, second] = isFlipped ? [step.right, step.left] : [step.left, step.right]
  const joiner: Joiner = isFlipped ? (right, left, key) => join(left, right, key) : join
  const [a, b] = [build(first), build(second)]
  if (within !== undefined) {
    const { beforeMs, afterMs, graceMs = Math.max(0, millisPerDay - beforeMs - afterMs) } = within
    return (a as Stream)[methods[type] as 'outerJoin'](b as Stream, joiner, {
      ...stateSerdes(first),
      name,
      otherValueSerde: stateSerdes(second).valueSerde,
      immutableValues: true,
      window: isFlipped
        ? { beforeMs: afterMs, afterMs: beforeMs, graceMs }
        : { beforeMs, afterMs, graceMs },
      emitUnmatched: within.graceMs === undefined ? 'immediately' : 'onWindowClose',
    })
  }
  const method = methods[type] as 'leftJoin'
  if (!step.isTable)
    return (a as Stream)[method](b as Table, joiner, { ...stateSerdes(first), name })
  const options = { ...stateSerdes(step), name }
  const joinRows = joiner as (left: Row, right: Row | null, key: Key) => Row
  if (foreignKey === undefined) return (a as Table)[method](b as Table, joinRows, options)
  const evaluate = compile(foreignKey, context)
  const keyOf = (row: Row) => {
    const value = evaluate(row)
    return value === null ? null : [value]
  }
  return (a as Table)[method](b as Table, joinRows, {
    ...options,
    foreignKey: keyOf,
    store: resultStore(step),
  })
}
