import { findAll, type Typed } from '../analyzer/typed.ts'
import { outputOf, type Step } from './steps.ts'

/** Regrouped conditions form a chain, whose depth must stay bounded. */
const maxConditions = 100

/**
 * Filters the rows of `input`. In a join of a stream with a table, the conditions on the stream
 * come before the lookup and before any repartitioning.
 */
export function filter(input: Step, predicate: Typed): Step {
  if (input.isTable) return filterStep(input, predicate)
  if (input.kind === 'repartition' || input.kind === 'rekey') {
    return { ...input, input: filter(input.input, predicate) }
  }
  if (input.kind !== 'join' || !input.right.isTable) return filterStep(input, predicate)
  const width = input.left.types.length
  const usesTable = (condition: Typed) =>
    findAll(condition, (node) => node.kind === 'slot' && node.index >= width).length > 0
  const conditions = conjunctsOf(predicate)
  if (conditions.length > maxConditions) return filterStep(input, predicate)
  const left = conditions.filter((condition) => !usesTable(condition)).reduce(filter, input.left)
  return conditions.filter(usesTable).reduce(filterStep, { ...input, left })
}

function filterStep(input: Step, predicate: Typed): Step {
  if (input.kind !== 'filter') return { ...outputOf(input), kind: 'filter', input, predicate }
  // Merging keeps the topology small however many conditions there are.
  const operands = [input.predicate, predicate] as const
  const { at } = predicate.syntax
  const syntax = {
    kind: 'logical',
    operator: 'AND',
    operands: [operands[0].syntax, predicate.syntax],
    at,
  } as const
  return {
    ...input,
    predicate: { kind: 'logical', operator: 'AND', type: predicate.type, operands, syntax },
  }
}

function conjunctsOf(predicate: Typed): Typed[] {
  const isConjunction = predicate.kind === 'logical' && predicate.operator === 'AND'
  return isConjunction ? predicate.operands.flatMap(conjunctsOf) : [predicate]
}
