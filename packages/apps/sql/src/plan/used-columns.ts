/**
 * Finds the columns that a plan reads. The others are neither converted nor stored, so a value that
 * does not fit its column fails only the queries that depend on it.
 */
import type { Typed } from '../analyzer/typed.ts'
import { slotsOf } from './filters.ts'
import type { Step } from './steps.ts'

/** Positions in a row. The row of a source is `systemColumns`, followed by its own columns. */
export type Positions = ReadonlySet<number>

/**
 * Returns the positions that the plan reads, by the name of the source. All uses of a source share
 * them, or a record could fail on only one side of a self-join and leave the other unmatched.
 */
export function usedColumnsOf(root: Step): ReadonlyMap<string, Positions> {
  const result = new Map<string, Positions>()
  const visit = (step: Step, positions: readonly number[]) => {
    const used = new Set(positions.filter((index) => index >= 0 && index < step.types.length))
    if (step.kind === 'source') {
      const { name } = step.source
      result.set(name, new Set([...(result.get(name) ?? []), ...used]))
    }
    for (const [input, needed] of requirementsOf(step, used)) visit(input, needed)
  }
  visit(root, [...root.types.keys()])
  return result
}

const slots = (...expressions: readonly (Typed | readonly Typed[] | undefined)[]) =>
  expressions.flatMap((each) => each ?? []).flatMap(slotsOf)

/**
 * Returns what a step needs from each input in order to yield the positions `used`. The result may
 * include positions outside an input's row, such as those that the step appends.
 */
function requirementsOf(step: Step, used: Positions): [input: Step, positions: number[]][] {
  switch (step.kind) {
    case 'source':
      return []
    case 'project': {
      // An unused expression is still evaluated, and `1 / COALESCE(n, 0)` would fail without `n`.
      const needed = step.columns.filter(({ kind }, index) => kind !== 'slot' || used.has(index))
      return [[step.input, slots(needed)]]
    }
    case 'aggregate':
      return [[step.input, slots(step.keys, step.calls)]]
    case 'rank': {
      // Ties are broken by the content of the rows, so each column can affect the result.
      const orderBy = step.orderBy.map(({ expression }) => expression)
      return [[step.input, slots(step.partitionBy, orderBy, step.columns)]]
    }
    case 'join':
    case 'updatingJoin': {
      const joined = [...used, ...slots(step.condition)]
      const [leftKeys, rightKeys] =
        step.kind === 'join' ? [step.foreignKey] : step.sides.map(({ keys }) => keys)
      const right = joined.map((index) => index - step.left.types.length)
      return [
        [step.left, [...joined, ...slots(leftKeys)]],
        [step.right, [...right, ...slots(rightKeys)]],
      ]
    }
    case 'union':
      return step.inputs.map((input) => [input, [...used]])
    case 'filter':
      return [[step.input, [...used, ...slots(step.predicate)]]]
    case 'explode':
      return [[step.input, [...used, ...slots(step.calls)]]]
    case 'rekey':
      return [[step.input, [...used, ...slots(step.keys)]]]
    case 'over':
      return [[step.input, [...used, ...slots(step.partitionBy, step.calls)]]]
    case 'retime':
      return [[step.input, [...used, ...slots(step.time)]]]
    case 'window':
      return [[step.input, [...used, ...slots(step.time, step.partitionBy)]]]
    case 'convertKey':
    case 'repartition':
    case 'subquery':
    case 'windowResults':
      return [[step.input, [...used]]]
  }
}
