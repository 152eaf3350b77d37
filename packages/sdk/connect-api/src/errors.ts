/** Fails the task. The status shows `message`, which says what happened, and then `hint`. */
export class ConnectError extends Error {
  override readonly name: string = 'ConnectError'
  /** What the operator should do. */
  readonly hint: string | undefined

  constructor(message: string, options: ErrorOptions & { readonly hint?: string } = {}) {
    super(message, options)
    this.hint = options.hint
  }
}

/** A transient failure. The task restarts from its committed offsets, with backoff. */
export class RetriableError extends ConnectError {
  override readonly name = 'RetriableError'
  /** The least delay before the restart, for an attempt that burdens the other system. */
  readonly retryAfterMs: number

  constructor(
    message: string,
    options: ErrorOptions & { readonly hint?: string; readonly retryAfterMs?: number } = {},
  ) {
    super(message, options)
    this.retryAfterMs = options.retryAfterMs ?? 0
  }
}

/**
 * Another session holds a lock that one table needs, and the message names that session. If a sink
 * passes the error to `setAside`, or throws it from an action of `afterBacklog`, only that table
 * waits. Anywhere else, the task restarts.
 *
 * @example
 * ```ts
 * import { BlockedError } from '@naru/connect-api'
 *
 * throw new BlockedError('Waiting for a lock of process 7', { hint: 'End its transaction.' })
 * ```
 */
export class BlockedError extends RetriableError {}

/** One record is invalid. `errors.tolerance` decides whether the task fails. */
export class DataError extends ConnectError {
  override readonly name = 'DataError'
}

/**
 * Rejects a config from the `create` of a transform, predicate or converter.
 *
 * @example
 * ```ts
 * import { OptionError } from '@naru/connect-api'
 *
 * throw new OptionError('fields', 'must not be empty')
 * ```
 */
export class OptionError extends Error {
  override readonly name = 'OptionError'
  /** The key at fault, without the instance's prefix. */
  readonly key: string

  /** `expectation` follows the name of the key in the message, as in `must not be empty`. */
  constructor(key: string, expectation: string) {
    super(expectation)
    this.key = key
  }
}
