import type { Barrier } from '@naru/relational'
import type pg from 'pg'

interface Activity {
  readonly id: string
  /** Null for a prepared transaction. */
  readonly pid: number | null
}

/**
 * Every user can read `pg_locks`, which lists a transaction before it has an xid. `nextval` locks
 * its sequence before it draws, until the transaction ends, so ids come only from transactions with
 * write locks. `now()` is the start of a transaction, so any open one can write an old timestamp.
 * An advisory lock can outlast its transaction, as that of a change capture source does.
 *
 * The transactions of one multi-statement message all have its start time, which the second part
 * follows where the user may see it. Autovacuum has no user, and the connector's tasks only read.
 */
const activityQuery = `
  WITH db AS (SELECT oid FROM pg_database WHERE datname = current_database()),
  session AS (
    SELECT *, datid = (TABLE db) AND usesysid IS NOT NULL AND pid <> pg_backend_pid()
      AND backend_type IS DISTINCT FROM 'walsender'
      AND (application_name <> current_setting('application_name')
        OR octet_length(application_name) >= 63) AS may_write
    FROM pg_stat_activity)
  SELECT virtualtransaction AS id, pid FROM pg_locks LEFT JOIN session s USING (pid)
  WHERE (s.pid IS NULL OR may_write) AND (
    database = (TABLE db) AND mode NOT IN ('AccessShareLock', 'SIReadLock')
      AND locktype <> 'advisory'
    OR $1 AND locktype = 'virtualxid')
  UNION
  SELECT pid || '@' || start, pid
  FROM session, unnest(ARRAY[xact_start, CASE state WHEN 'active' THEN query_start END]) start
  WHERE $1 AND may_write AND start IS NOT NULL`

/** Waits for the open transactions that have written, or with `includesReaders` for all of them. */
export async function transactionBarrier(
  query: (sql: string, values: unknown[]) => Promise<pg.QueryResult<Activity>>,
  includesReaders: boolean,
): Promise<Barrier> {
  let awaited: readonly Activity[] | undefined
  return async () => {
    const { rows } = await query(activityQuery, [includesReaders])
    const sessions = new Set(rows.filter(({ pid }) => pid !== null).map(({ id }) => id))
    const previous = awaited ?? rows
    const ids = new Set(previous.map(({ id }) => id))
    // A transaction that has left its session may have been prepared under another id.
    const hasLeft = previous.some(({ id, pid }) => pid !== null && !sessions.has(id))
    awaited = rows.filter(({ id, pid }) => ids.has(id) || (pid === null && hasLeft))
    const describe = ({ id, pid }: Activity) => (pid === null ? `prepared ${id}` : `pid ${pid}`)
    return [...new Set(awaited.map(describe))]
  }
}
