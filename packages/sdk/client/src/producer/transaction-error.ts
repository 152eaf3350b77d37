import { NaruError } from '../errors.ts'

const hints = {
  abortable: 'Abort the transaction, then repeat it',
  fatal: 'Close the producer',
  'unknown-commit': 'Call commit() again, or close the producer and read what was committed',
}

/** The failure of a transaction. `code` and `kafka` are those of its `cause`. */
export class TransactionError extends NaruError {
  /**
   * - `abortable`: nothing was committed. After an abort, the producer is usable again.
   * - `fatal`: the producer is unusable, typically because a newer instance has fenced it.
   * - `unknown-commit`: the commit may have succeeded. It can be retried, but not aborted.
   */
  readonly kind: keyof typeof hints

  constructor(
    kind: TransactionError['kind'],
    cause: unknown,
    outcome: NaruError['outcome'] = 'not-applied',
  ) {
    const { code = 'NARU_INVALID', kafka, reason, address } = NaruError.is(cause) ? cause : {}
    const message = cause instanceof Error ? cause.message : String(cause)
    super(code, message, { kafka, reason, address, outcome, hint: hints[kind], cause })
    this.kind = kind
  }

  /** Always false: `kind` determines how to recover. */
  override get isRetriable(): boolean {
    return false
  }
}
