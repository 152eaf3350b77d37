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
}

/** One record is invalid. `errors.tolerance` decides whether the task fails. */
export class DataError extends ConnectError {
  override readonly name = 'DataError'
}
