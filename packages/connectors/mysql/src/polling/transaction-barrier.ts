/**
 * Keeps a polling source from skipping rows. A transaction takes its ids and timestamps before it
 * commits, so row 5 can become visible after the source has read row 6. A *barrier* reports the
 * statements and transactions that could still commit such a row, and the source waits for them.
 */
import { ConnectError } from '@naru/connect-api'
import type { Barrier } from '@naru/relational'
import type { Session } from '../connection.ts'

type Query = Session['query']

/** Starts the statements of JDBC sources, which need not wait for each other. */
export const readOnlyMark = '/* naru-jdbc-source */'

const remedy = 'or set naru.open.transactions=ignore to risk missing rows.'

/** `start` is never later than the second in which the statement started. */
const statementsQuery = `
  SELECT ID AS id, UNIX_TIMESTAMP() - TIME AS start FROM information_schema.PROCESSLIST
  WHERE ID <> CONNECTION_ID() AND USER NOT IN ('system user', 'unauthenticated user')
    AND COMMAND NOT IN ('Sleep', 'Daemon', 'Binlog Dump', 'Binlog Dump GTID')
    AND COALESCE(INFO, '') NOT LIKE '${readOnlyMark}%'`

export async function checkVisibility(query: Query): Promise<void> {
  await query('SELECT 1 FROM information_schema.INNODB_TRX LIMIT 1').catch((cause) => {
    if (cause.errno !== 1227) throw cause
    const hint = `Grant PROCESS on *.* to the connector's user, ${remedy}`
    throw new ConnectError("The user cannot see the server's open transactions", { cause, hint })
  })
  const [server] = await query('SELECT @@read_only AS isReplica')
  if (Number(server?.['isReplica']) === 0) return
  throw new ConnectError('A read-only replica does not show the open transactions of its source', {
    hint: `Connect to the source, ${remedy}`,
  })
}

/**
 * A statement draws `NOW()` and its ids before InnoDB knows of its transaction. The barrier
 * therefore waits for the running statements, and then for the transactions that have written rows.
 */
export async function transactionBarrier(query: Query): Promise<Barrier> {
  const [clock] = await query('SELECT UNIX_TIMESTAMP() AS second')
  let threads: Set<string> | undefined
  let transactions: Set<string> | undefined
  return async () => {
    if (threads?.size !== 0) {
      const running = (await query(statementsQuery))
        .filter((row) => Number(row['start']) <= Number(clock?.['second']))
        .map((row) => String(row['id']))
      threads = threads?.intersection(new Set(running)) ?? new Set(running)
      if (threads.size > 0) return [...threads].map((id) => `statement of connection ${id}`)
    }
    const writers = await openWriters(query)
    if (writers === undefined) return ['INNODB_TRX, which other clients read too often to refresh']
    transactions = transactions?.intersection(writers) ?? new Set(writers.keys())
    return [...transactions].map((id) => `transaction of connection ${writers.get(id)}`)
  }
}

/**
 * Returns the connections by transaction id, or undefined if the list is stale. InnoDB refreshes it
 * only after 100 ms without a reader, so it is current only if it shows this very query.
 */
async function openWriters(query: Query): Promise<Map<string, string> | undefined> {
  await query('START TRANSACTION WITH CONSISTENT SNAPSHOT')
  const [unique] = await query('SELECT UUID() AS nonce')
  const rows = await query(
    `SELECT LOCATE(?, trx_query) > 0 AS isOwn, trx_id AS id, trx_mysql_thread_id AS thread
     FROM information_schema.INNODB_TRX
     WHERE trx_rows_modified > 0 OR trx_mysql_thread_id = CONNECTION_ID()`,
    [unique?.['nonce']],
  )
  await query('COMMIT')
  const others = rows.filter((row) => Number(row['isOwn']) !== 1)
  if (others.length === rows.length) return undefined
  return new Map(others.map((row) => [String(row['id']), String(row['thread'])]))
}
