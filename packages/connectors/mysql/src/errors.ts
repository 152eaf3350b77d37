import { ConnectError, DataError, RetriableError } from '@naru/connect-api'

/** ER_WARN_I_S_SKIPPED_TABLE: DDL is changing a table that a read of the catalog needs. */
export const concurrentDdlError = 1684
/**
 * Too many connections, shutdowns, lock timeouts, deadlocks, a read-only server, kills, and DDL at
 * the start of a snapshot or during a read of the catalog.
 */
const transientErrors = [1040, 1053, 1205, 1213, 1290, 1317, 1412, 1684, 1927, 3169, 4031]
/** Rejected values that lack a SQLSTATE of class 22 or 23. */
const dataErrors = [1265, 1364, 1366, 1644, 3819, 3988]
/** The server denied access to a database, a table, a column or a command. */
export const privilegeErrors = [1044, 1142, 1143, 1227]

export const lostBinlogHint =
  'The changes since the stored offset cannot be read. To take a new snapshot, set ' +
  'snapshot.mode=when_needed, or stop the connector and reset its offsets. Consider raising ' +
  'binlog_expire_logs_seconds.'

export function undecodable(cause: Error): ConnectError {
  return new ConnectError(`Cannot decode the binlog: ${cause.message}`, {
    cause,
    hint: 'To continue with a new snapshot, stop the connector and reset its offsets.',
  })
}

interface DriverError extends Error {
  readonly code?: string
  readonly errno?: number
  readonly sqlState?: string
  readonly fatal?: boolean
}

/** Whether an explained error is a duplicate key, a referenced row, or a missing parent. */
export function isKeyViolation({ cause }: Error): boolean {
  return [1062, 1216, 1217, 1451, 1452].includes((cause as DriverError | undefined)?.errno ?? 0)
}

/** Explains a driver's error. `credentials` names the keys of the user and the password. */
export function explainError(error: unknown, credentials: string): unknown {
  if (error instanceof ConnectError || !(error instanceof Error)) return error
  const options = (hint: string) => ({ cause: error, hint })
  const { message, code = '', errno = 0, sqlState = '', fatal }: DriverError = error
  const text = `MySQL error ${errno}: ${message}`
  if (errno === 1045) {
    return new ConnectError(
      `MySQL rejected the login: ${message}`,
      options(`Check ${credentials}.`),
    )
  }
  if (/SSL|CERT/.test(code) || message.includes('allowPublicKeyRetrieval')) {
    const hint = 'Check the SSL mode, or allow public key retrieval on a trusted network.'
    return new ConnectError(`The connection to MySQL is not secure: ${message}`, options(hint))
  }
  if (privilegeErrors.includes(errno)) {
    return new ConnectError(text, options("Grant the privilege to the connector's user."))
  }
  if (errno === 1236) {
    if (!message.includes('server_id')) return new ConnectError(text, options(lostBinlogHint))
    return new RetriableError(text, options('Give each connector its own database.server.id.'))
  }
  if (transientErrors.includes(errno) || sqlState.startsWith('08')) {
    return new RetriableError(text, { cause: error })
  }
  if (dataErrors.includes(errno) || /^2[23]/.test(sqlState)) {
    return new DataError(text, options('Correct the record or the table.'))
  }
  if (errno > 0) return new ConnectError(text, { cause: error })
  if (!fatal && !/^E[A-Z_]+$/.test(code) && !/connection/i.test(message)) return error
  const hint = 'Check that the server is running, and its host and port.'
  return new RetriableError(`The connection to MySQL failed: ${message || code}`, options(hint))
}
