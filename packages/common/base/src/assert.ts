/**
 * A broken invariant: a bug. It fails the request or reloads the coordinator in which it is thrown,
 * and ends the process anywhere else. See also {@link crashOnAssertion}.
 */
export class AssertionError extends Error {
  override readonly name = 'AssertionError'
}

/**
 * Enabled in production: continuing after an invariant violation could corrupt state. On hot paths,
 * pass a function, so that the message is only formatted on failure.
 */
export function assert(condition: unknown, message: string | (() => string)): asserts condition {
  if (!condition) throw new AssertionError(typeof message === 'string' ? message : message())
}

/**
 * Raises an AssertionError as an uncaught exception, which no request handler can swallow. For code
 * whose state outlives the request and only crash recovery can rebuild. Ignores other errors.
 */
export function crashOnAssertion(error: unknown): void {
  if (!(error instanceof AssertionError)) return
  queueMicrotask(() => {
    throw error
  })
}
