/**
 * A broken invariant: a bug. In a broker, it fails the request or reloads the coordinator in which
 * it is thrown, and ends the process anywhere else; see {@link crashOnAssertion}. It stops a
 * Streams instance, a Connect task or a mirrored partition; see {@link isAssertionFailure}.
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

/**
 * Whether `error` is an AssertionError, or was caused by one. Code that retries or tolerates errors
 * must do neither for these. The assertions of `node:assert`, which plugins may use, do not count.
 */
export function isAssertionFailure(error: unknown): boolean {
  const seen = new Set([error])
  for (const current of seen) {
    if (current instanceof AssertionError) return true
    if (!(current instanceof Error)) continue
    // Disposal wraps two errors in a SuppressedError.
    const { cause, error: disposal, suppressed } = current as Partial<SuppressedError>
    seen.add(cause).add(disposal).add(suppressed)
  }
  return false
}
