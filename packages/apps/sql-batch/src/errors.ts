/** A statement is invalid, or its input cannot be read. */
export class BatchError extends Error {
  override readonly name = 'BatchError'
  /** The index of the offending token in the statement, in UTF-16 code units. */
  readonly position: number | undefined

  constructor(message: string, options: ErrorOptions & { position?: number | undefined } = {}) {
    super(message, options)
    this.position = options.position
  }
}

/** The fields of an exception under DuckDB's `errors_as_json`. */
interface DuckDbError {
  readonly exception_message: string
  /** The position in the statement, in UTF-8 bytes. */
  readonly position?: string
  readonly error_subtype?: string
  readonly type?: string
  readonly name?: string
}

function detailsOf(error: unknown): DuckDbError | undefined {
  const json = error instanceof Error ? /\{"exception_type".*/s.exec(error.message) : null
  return json === null ? undefined : JSON.parse(json[0])
}

/** The name of the table that a statement failed to bind. */
export function missingTable(error: unknown): string | undefined {
  const { error_subtype: subtype, type, name } = detailsOf(error) ?? {}
  return subtype === 'MISSING_ENTRY' && type === 'Table' ? name : undefined
}

/** Converts an exception of DuckDB, and returns any other unchanged. */
export function toBatchError(cause: unknown, { sql = '', context = '' } = {}): unknown {
  const details = detailsOf(cause)
  if (details === undefined) return cause
  const isLocated = sql !== '' && details.position !== undefined
  const position = isLocated
    ? Buffer.from(sql).toString('utf8', 0, Number(details.position)).length
    : undefined
  return new BatchError(context + details.exception_message, { cause, position })
}
