/** Bounds the lock waits of the sink's session, and finds the sessions that cause them. */
import type { Blocker, LockMonitoring } from '@naru/relational'
import pg from 'pg'
import { sessionName } from '../session-name.ts'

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
export const runningQuery = `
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
