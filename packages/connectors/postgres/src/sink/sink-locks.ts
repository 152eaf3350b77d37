/** Takes the sink's locks, bounds its waits, and finds the sessions that cause them. */
import type { Blocker, LockMonitoring, SinkDatabase } from '@naru/relational'
import pg from 'pg'
import { sessionName } from '../session-name.ts'
import { type Transactions, withoutTimeouts } from '../transactions.ts'

/**
 * Readers queue behind DDL that waits for a lock, so the wait is short. It must still outlast the
 * default `deadlock_timeout` of 1 s, only after which an autovacuum gives way.
 */
export const lockTimeout = '1200ms'

/** Every user may read these columns, also those of other users' sessions. */
const blockersQuery = `
  SELECT pid, usename AS user, application_name AS application, (
    SELECT min(virtualxid) FROM pg_locks l
    WHERE l.pid = blocker.pid AND mode = 'ExclusiveLock' AND granted) AS transaction
  FROM (SELECT DISTINCT unnest(pg_blocking_pids($1)) AS pid) blocker
  LEFT JOIN pg_stat_activity USING (pid) ORDER BY pid`

/** A transaction holds the lock on its virtual id until it ends, even if it writes nothing. */
const runningQuery = `
  SELECT FROM pg_locks WHERE virtualxid = ANY ($1) AND mode = 'ExclusiveLock' AND granted`

/** @param pid Returns the server's process for the sink's present transaction. */
export function lockMonitoring(
  pid: () => number | undefined,
  open: () => Promise<pg.Client>,
): LockMonitoring {
  return {
    isTimeout: (error) => error instanceof pg.DatabaseError && error.code === '55P03',
    async connect() {
      const client = await open()
      return async () =>
        (await client.query(blockersQuery, [pid()])).rows.map(
          (row): Blocker => ({ name: sessionName(row), transaction: row.transaction ?? undefined }),
        )
    },
  }
}

/** A statement that follows a lock must see what the lock's previous holder has committed. */
const lockingMode = 'ISOLATION LEVEL READ COMMITTED'

/** DDL and the end of a load work on a whole table. A timeout would end every attempt. */
const unlimitedWork = withoutTimeouts(['statement_timeout', 'transaction_timeout'], 'transaction')

export function lockingOf(
  transactions: Transactions,
): Pick<SinkDatabase, 'exclusively' | 'atomically' | 'begin' | 'shareClause' | 'isAnyRunning'> {
  const query = (sql: string, values?: unknown[]) => transactions.query(sql, values)
  return {
    exclusively: (lock, action) =>
      transactions.run(lockingMode, async () => {
        await query(`${unlimitedWork}; SELECT pg_advisory_xact_lock(${lock})`)
        return action()
      }),
    async atomically(action) {
      await query('SAVEPOINT step')
      const result = await action().catch(async (error) => {
        await query('ROLLBACK TO step')
        throw error
      })
      await query('RELEASE step')
      return result
    },
    async begin(locks) {
      if (locks.length === 0) return void (await transactions.begin())
      // Unlike those of rows, these locks write nothing, and do not starve an exclusive request. A
      // wait takes a second statement, because its blockers are found by the transaction's process.
      const attempts = locks.map((lock) => `pg_try_advisory_xact_lock_shared(${lock})`)
      const { locked } = await transactions.begin(lockingMode, [
        `${attempts.join(' AND ')} AS locked`,
      ])
      if (locked) return
      await query(locks.map((lock) => `SELECT pg_advisory_xact_lock_shared(${lock})`).join('; '))
    },
    shareClause: '',
    isAnyRunning: async (ids) => (await query(runningQuery, [ids])).rowCount !== 0,
  }
}
