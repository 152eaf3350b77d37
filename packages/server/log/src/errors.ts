/** A storage failure of a log directory or one of its logs. */
export class LogDirectoryError extends Error {
  override readonly name = 'LogDirectoryError'
  readonly code:
    | 'LOG_DIRECTORY_OFFLINE'
    | 'LOG_DIRECTORY_FULL'
    | 'LOG_CORRUPT'
    | 'LOG_DELETED'
    | 'LOG_EXISTS'
    | 'LOG_UNIDENTIFIED'
    | 'LOG_UNREADABLE'
  readonly directory: string

  constructor(
    code: LogDirectoryError['code'],
    directory: string,
    message: string,
    cause?: unknown,
  ) {
    super(message, { cause })
    this.code = code
    this.directory = directory
  }
}

export function logDeleted(directory: string, name: string): LogDirectoryError {
  return new LogDirectoryError('LOG_DELETED', directory, `Log ${name} has been deleted`)
}

export function directoryOffline(directory: string, cause: unknown): LogDirectoryError {
  const reason = cause instanceof Error ? cause.message : String(cause)
  const message = `Log directory ${directory} is offline: ${reason}`
  return new LogDirectoryError('LOG_DIRECTORY_OFFLINE', directory, message, cause)
}

export function isCorruption(error: unknown): error is LogDirectoryError {
  return error instanceof LogDirectoryError && error.code === 'LOG_CORRUPT'
}
