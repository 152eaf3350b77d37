/** Moves conditions before a table function, so that the rows they remove do not advance time. */
import { findAll, substitute, type Typed } from '../analyzer/typed.ts'
import { conjunctsOf, filterStep, isBelow, maxConditions, slotsOf } from '../plan/filters.ts'
import type { FilterStep, Step } from '../plan/steps.ts'

/**
 * Returns a step with the same rows as `step`, or undefined if no condition can move. The plan
 * stays as it is, because a replacement can change this condition, but not the subquery.
 */
export function filteredEarly({ input, predicate }: FilterStep): Step | undefined {
  const conditions = conjunctsOf(predicate)
  if (conditions.length > maxConditions) return undefined
  let result = input
  const remaining = conditions.filter((condition) => {
    const moved = beforeExplosion(result, condition)
    result = moved ?? result
    return moved === undefined
  })
  return result === input ? undefined : remaining.reduce(filterStep, result)
}

function beforeExplosion(step: Step, condition: Typed): Step | undefined {
  switch (step.kind) {
    case 'explode':
      if (!isBelow(condition, step.input)) return undefined
      return { ...step, input: filterStep(step.input, condition) }
    case 'project': {
      const columnAt = (index: number) => step.columns[index] as Typed
      if (!slotsOf(condition).map(columnAt).every(isCopy)) return undefined
      const before = substitute(condition, (it) =>
        it.kind === 'slot' ? columnAt(it.index) : undefined,
      )
      const input = beforeExplosion(step.input, before)
      return input && { ...step, input }
    }
    case 'subquery':
    case 'convertKey':
    case 'rekey':
    case 'repartition': {
      const input = beforeExplosion(step.input, condition)
      return input && { ...step, input }
    }
    default:
      return undefined
  }
}

/** Any other column could fail twice, or have another value the second time. */
const isCopy = (column: Typed) =>
  findAll(column, ({ kind }) => kind !== 'slot' && kind !== 'field' && kind !== 'constant')
    .length === 0
