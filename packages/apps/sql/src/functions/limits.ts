/** Bounds on what functions may build from one row. Exceeding one fails the call, or the row. */
import { EvaluationError } from '../errors.ts'
import type { SqlValue } from '../types/value.ts'

export const maxStringLength = 4 << 20
export const maxArrayLength = 100_000
/** The values that a lambda function may produce, including those of nested calls. */
export const maxLambdaValues = 2_000_000
/** The values that a query may produce from one row, including the rows of table functions. */
export const maxRowValues = 8_000_000
const charactersPerValue = 16
/** Reading a value takes no memory, so it costs less than producing one. */
const readsPerValue = 16
const searchStepsPerValue = 32

/** Fails the whole row, rather than making an expression NULL. */
export class RowLimitError extends EvaluationError {}

/** Evaluation is synchronous, so one counter serves all queries. Infinite outside of a lambda. */
let remainingValues = Infinity
let remainingRowValues = Infinity

export function checkStringLength(length: number): void {
  if (length > maxStringLength) {
    throw new EvaluationError(`The result must have a length <= ${maxStringLength}, got ${length}`)
  }
  charge(length / charactersPerValue)
}

export function checkArrayLength(length: number): void {
  if (length > maxArrayLength) {
    throw new EvaluationError(`The result must have <= ${maxArrayLength} elements, got ${length}`)
  }
  charge(length)
}

/** Runs a function that calls lambdas. Nested ones share the budget of the outermost. */
export function withLambdaBudget<Result>(evaluate: () => Result): Result {
  if (remainingValues !== Infinity) return evaluate()
  remainingValues = maxLambdaValues
  try {
    return evaluate()
  } finally {
    remainingValues = Infinity
  }
}

/** Runs all that is computed from one row. Nested calls share the budget of the outermost. */
export function withRowBudget<Result>(evaluate: () => Result): Result {
  if (remainingRowValues !== Infinity) return evaluate()
  remainingRowValues = maxRowValues
  try {
    return evaluate()
  } finally {
    remainingRowValues = Infinity
  }
}

/** Charges a result, by default of a lambda. Shared parts count each time, as when serialized. */
export function charged<Value extends SqlValue>(value: Value, account = charge): Value {
  account(1 + textSize(value))
  if (Array.isArray(value) || value instanceof Map) for (const item of value) charged(item, account)
  return value
}

/** A lambda can pass the same large value to a function any number of times. */
export function chargeArgument(value: SqlValue): void {
  chargeRow((Array.isArray(value) ? value.length : textSize(value)) / readsPerValue)
}

/** Charges the worst case of a search, whose cost is the product of two lengths. */
export function chargeSearch(steps: number): void {
  chargeRow(steps / searchStepsPerValue)
}

export function chargeRow(values: number): void {
  remainingRowValues -= values
  if (remainingRowValues >= 0) return
  throw new RowLimitError(`A query must compute <= ${maxRowValues} values from one row`)
}

function textSize(value: SqlValue): number {
  return typeof value === 'string' || Buffer.isBuffer(value) ? value.length / charactersPerValue : 0
}

function charge(values: number): void {
  chargeRow(values)
  remainingValues -= values
  if (remainingValues >= 0) return
  throw new EvaluationError(`Lambdas must produce <= ${maxLambdaValues} values for one row`)
}
