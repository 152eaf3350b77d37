/**
 * Adds filters to a plan. On a stream, conditions are pushed before repartitions, windows and joins
 * where that gives the same result, so that fewer rows are repartitioned and stored.
 */
import { findAll, type Typed } from '../analyzer/typed.ts'
import { shifted } from './join-condition.ts'
import { outputOf, type Step } from './steps.ts'

/** Split conditions are recombined as nested ANDs. The limit bounds the recursion over those. */
export const maxConditions = 100

/**
 * Filters the rows of `input`. In a join of a stream with a table, the conditions on the stream
 * come before the lookup and before any repartitioning.
 */
export function filter(input: Step, predicate: Typed): Step {
  if (input.isTable) return filterStep(input, predicate)
  if (input.kind === 'repartition' || input.kind === 'rekey') {
    return { ...input, input: filter(input.input, predicate) }
  }
  const pushed = pushDown(input, predicate)
  if (pushed !== undefined) return pushed
  if (input.kind !== 'join' || !input.right.isTable) return filterStep(input, predicate)
  const width = input.left.types.length
  const usesTable = (condition: Typed) =>
    findAll(condition, (node) => node.kind === 'slot' && node.index >= width).length > 0
  const conditions = conjunctsOf(predicate)
  if (conditions.length > maxConditions) return filterStep(input, predicate)
  const left = conditions.filter((condition) => !usesTable(condition)).reduce(filter, input.left)
  return conditions.filter(usesTable).reduce(filterStep, { ...input, left })
}

/** Filters before a window function or a join of streams, as far as that gives the same rows. */
function pushDown(input: Step, predicate: Typed): Step | undefined {
  const isJoin = (step: Step) => step.kind === 'join' && step.within !== undefined
  if (input.kind === 'filter' && (isJoin(input.input) || input.input.kind === 'window'))
    return filterStep(filter(input.input, predicate), input.predicate)
  if (input.kind === 'retime' || (input.kind === 'convertKey' && isJoin(unfiltered(input.input))))
    return { ...input, input: filter(input.input, predicate) }
  const conditions = conjunctsOf(predicate)
  if (conditions.length > maxConditions) return undefined
  if (input.kind === 'window' && input.type !== 'SESSION') {
    const placeOf = (condition: Typed) => (isBelow(condition, input.input) ? 'before' : 'after')
    const { before = [], after = [] } = Object.groupBy(conditions, placeOf)
    return after.reduce(filterStep, { ...input, input: before.reduce(filter, input.input) })
  }
  if (input.kind !== 'join' || !isJoin(input)) return undefined
  const { type } = input
  const width = input.left.types.length
  const end = width + input.right.types.length
  // A condition cannot move to a side that an outer join pads with NULLs. Removing a row there
  // would emit its partners as unmatched, instead of removing the joined rows.
  const sideOf = (condition: Typed) => {
    const indexes = slotsOf(condition)
    const isIn = (from: number, to: number) =>
      indexes.length > 0 && indexes.every((index) => index >= from && index < to)
    if (isIn(0, width) && (type === 'INNER' || type === 'LEFT')) return 'left'
    return isIn(width, end) && (type === 'INNER' || type === 'RIGHT') ? 'right' : 'both'
  }
  const { left = [], right = [], both = [] } = Object.groupBy(conditions, sideOf)
  return both.reduce(filterStep, {
    ...input,
    left: left.reduce(filter, input.left),
    right: right.map((condition) => shifted(condition, width)).reduce(filter, input.right),
  })
}

const unfiltered = (step: Step) => (step.kind === 'filter' ? step.input : step)

export const slotsOf = (expression: Typed) =>
  findAll(expression, ({ kind }) => kind === 'slot').flatMap((it) =>
    it.kind === 'slot' ? it.index : [],
  )

/** Whether an expression reads only the positions that the row of `step` has. */
export const isBelow = (expression: Typed, step: Step) =>
  slotsOf(expression).every((index) => index < step.types.length)

export function filterStep(input: Step, predicate: Typed): Step {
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

export function conjunctsOf(predicate: Typed): Typed[] {
  const isConjunction = predicate.kind === 'logical' && predicate.operator === 'AND'
  return isConjunction ? predicate.operands.flatMap(conjunctsOf) : [predicate]
}
