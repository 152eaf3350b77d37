/** Bounds on what functions may build from one row. Exceeding one fails the call. */
import { EvaluationError } from '../errors.ts'
import type { SqlValue } from '../types/value.ts'

export const maxStringLength = 4 << 20
export const maxArrayLength = 100_000
/** The values that a lambda function may produce, including those of nested calls. */
export const maxLambdaValues = 2_000_000
const charactersPerValue = 16

/** Evaluation is synchronous, so one counter serves all queries. Infinite outside of a lambda. */
let remainingValues = Infinity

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

/** Charges the result of a lambda. Shared parts count each time, as they do when serialized. */
export function charged(value: SqlValue): SqlValue {
  const isText = typeof value === 'string' || Buffer.isBuffer(value)
  charge(isText ? 1 + value.length / charactersPerValue : 1)
  if (Array.isArray(value) || value instanceof Map) for (const item of value) charged(item)
  return value
}

function charge(values: number): void {
  remainingValues -= values
  if (remainingValues >= 0) return
  throw new EvaluationError(`Lambdas must produce <= ${maxLambdaValues} values for one row`)
}
