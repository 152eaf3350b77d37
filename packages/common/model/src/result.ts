import { KafkaError } from './errors.ts'

/**
 * The outcome of an operation that can fail in an expected way. A success is the value itself, so
 * it allocates nothing. An operation without a value returns `KafkaError | undefined`.
 */
export type Result<T> = T | KafkaError

/** Whether `result` is a failure. */
export function isError(result: unknown): result is KafkaError
/** Whether `result` is a failure with the code of `expected`, whatever its message. */
export function isError(result: unknown, expected: KafkaError): boolean
export function isError(result: unknown, expected?: KafkaError): boolean {
  return result instanceof KafkaError && (expected === undefined || result.code === expected.code)
}

/** Discards the value of a success. */
export function errorOf(result: unknown): KafkaError | undefined {
  return isError(result) ? result : undefined
}
