/** Bounds the lock waits of the sink's session, and finds the sessions that cause them. */
import { RetriableError } from '@naru/connect-api'
import { type Blocker, type LockMonitoring, LockTimeout } from '@naru/relational'
import type { Session } from '../connection.ts'

/** Readers queue behind DDL that waits for a lock. MySQL has no shorter timeout than this. */
const lockTimeoutSeconds = 1
export const boundLockWaits = `SET lock_wait_timeout = ${lockTimeoutSeconds},
  innodb_lock_wait_timeout = ${lockTimeoutSeconds}`

const lockWaitTimeout = 1205

/** The threads that wait for a metadata lock or a row lock, with the threads that hold it. */
const waitQueries = [
  `SELECT w.OWNER_THREAD_ID AS waiter, h.OWNER_THREAD_ID AS holder
   FROM performance_schema.metadata_locks w JOIN performance_schema.metadata_locks h
     ON h.OBJECT_TYPE = w.OBJECT_TYPE AND h.OBJECT_SCHEMA <=> w.OBJECT_SCHEMA
       AND h.OBJECT_NAME <=> w.OBJECT_NAME
   WHERE w.LOCK_STATUS = 'PENDING' AND h.LOCK_STATUS = 'GRANTED'`,
  `SELECT REQUESTING_THREAD_ID AS waiter, BLOCKING_THREAD_ID AS holder
   FROM performance_schema.data_lock_waits`,
]

const blockersQuery = (waits: string) => `
  SELECT DISTINCT h.PROCESSLIST_ID AS id, h.PROCESSLIST_USER AS user, h.PROCESSLIST_HOST AS host
  FROM (${waits}) waits JOIN performance_schema.threads w ON w.THREAD_ID = waiter
  JOIN performance_schema.threads h ON h.THREAD_ID = holder
  WHERE w.PROCESSLIST_ID = ? AND holder <> waiter ORDER BY id`

/** @param id The `CONNECTION_ID()` of the sink's session. */
export function lockMonitoring(id: unknown, open: () => Promise<Session>): LockMonitoring {
  return {
    isTimeout: (error) => (error as { errno?: number }).errno === lockWaitTimeout,
    hint: "To see the session, enable performance_schema, and grant the connector's user SELECT on it.",
    async connect() {
      const session = await open()
      return async () => {
        const blockers: Blocker[] = []
        for (const waits of waitQueries) {
          // The user may lack the privilege, and MariaDB lacks the second table.
          const rows = await session
            .query(blockersQuery(waits), [id])
            .catch((error) => (error.sqlState?.startsWith('42') ? [] : Promise.reject(error)))
          for (const row of rows)
            blockers.push({ name: `connection ${row['id']} (user ${row['user']}@${row['host']})` })
        }
        return blockers
      }
    },
  }
}

/** Runs `action` under a lock of `GET_LOCK`. `name` is a literal. */
export async function withNamedLock<T>(
  query: Session['query'],
  name: string,
  action: () => Promise<T>,
): Promise<T> {
  const [row] = await query(
    `SELECT GET_LOCK(${name}, ${lockTimeoutSeconds}) AS held, IS_USED_LOCK(${name}) AS holder`,
  )
  // The result is null if the wait is killed.
  if (row?.['held'] == null) throw new RetriableError(`MySQL refused the lock ${name}`)
  if (Number(row['held']) !== 1)
    throw new LockTimeout(row['holder'] ? [{ name: `connection ${row['holder']}` }] : [])
  try {
    return await action()
  } finally {
    await query(`DO RELEASE_LOCK(${name})`)
  }
}
