import { ConnectError, DataError, RetriableError } from '@naru/connect-api'
import pg from 'pg'

/** SQLSTATEs, or their classes, that a retry can overcome: outages, conflicts and overload. */
const transientStates = /^(08|40|53|57|58|55P03|55006|25006|25P0[34])/
/** SQLSTATEs that blame a value: cardinality, data, constraints, views, limits and triggers. */
const dataStates = /^(21|22|23|44|54000|P0001)/

export const lostSlotHint =
  'The changes since the stored offset cannot be read. To take a new snapshot, set ' +
  'snapshot.mode=when_needed, or stop the connector and reset its offsets.'

/** Whether an explained error is that of a foreign key, a unique key or an exclusion. */
export function isKeyViolation({ cause }: Error): boolean {
  return cause instanceof pg.DatabaseError && /^23(001|503|505|P01)/.test(cause.code ?? '')
}

/** Explains a driver's error. `credentials` names the keys of the user and the password. */
export function explainError(error: unknown, credentials: string): unknown {
  if (error instanceof ConnectError || !(error instanceof Error)) return error
  const options = (hint: string) => ({ cause: error, hint })
  const { message, code = '' } = error as NodeJS.ErrnoException
  if (code.startsWith('28') || message.startsWith('SASL')) {
    const hint = `Check ${credentials}, and the server's pg_hba.conf.`
    return new ConnectError(`PostgreSQL rejected the login: ${message}`, options(hint))
  }
  if (error instanceof pg.DatabaseError) {
    const text = `PostgreSQL error ${code}: ${message}`
    if (transientStates.test(code)) return new RetriableError(text, { cause: error })
    if (dataStates.test(code)) {
      return new DataError(text, options('Correct the record or the table.'))
    }
    const hint = code === '42501' ? "Grant the privilege to the connector's user." : error.hint
    return new ConnectError(text, hint === undefined ? { cause: error } : options(hint))
  }
  if (/CERT|TLS|SSL/.test(code) || /SSL|certificate/.test(message)) {
    return new ConnectError(
      `TLS to PostgreSQL failed: ${message}`,
      options('Check the sslmode and sslrootcert.'),
    )
  }
  if (!/^E[A-Z_]+$/.test(code) && !/connection|timeout|not queryable/i.test(message)) return error
  const hint = 'Check that the server is running, and its host and port.'
  return new RetriableError(
    `The connection to PostgreSQL failed: ${message || code}`,
    options(hint),
  )
}
