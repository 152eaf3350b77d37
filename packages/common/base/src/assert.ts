/**
 * A broken invariant: a bug. It fails the request or reloads the coordinator in which it is thrown,
 * and ends the process anywhere else.
 */
export class AssertionError extends Error {
  override readonly name = 'AssertionError'
}

/** Enabled in production: continuing after an invariant violation could corrupt state. */
export function assert(condition: unknown, message: string): asserts condition {
  if (!condition) throw new AssertionError(message)
}
