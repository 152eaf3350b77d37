/** Relates what a query sees to what the log has delivered. Either can be ahead. */
import { sleep } from '@naru/connect-api'
import type pg from 'pg'
import { parseLsn } from './lsn.ts'
import type { SourceContext } from './source-config.ts'

/**
 * The server streams only flushed WAL, so the log might be slow to reach an unflushed position.
 * `txid_current()` gives this query a transaction id, whose commit causes a flush.
 */
const watermarkQuery = `
  SELECT CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn()
    WHEN pg_current_wal_insert_lsn() <= pg_current_wal_flush_lsn() THEN pg_current_wal_flush_lsn()
    WHEN txid_current() IS NOT NULL THEN pg_current_wal_insert_lsn() END AS lsn`

/** A commit is logged before it is visible, and a synchronous standby can hold it up. */
const visibility = { timeoutMs: 2000, intervalMs: 10 }

/** Returns the position at which the log has delivered all that is visible now. */
export async function readWatermark(client: pg.Client): Promise<bigint> {
  return parseLsn((await client.query(watermarkQuery)).rows[0].lsn)
}

/** Waits until queries see the transactions that the log has delivered. False after a timeout. */
export async function awaitVisible(
  { clock, signal }: Pick<SourceContext, 'clock' | 'signal'>,
  client: pg.Client,
  xids: readonly number[],
): Promise<boolean> {
  for (const deadline = clock.monotonic() + visibility.timeoutMs; ;) {
    const [{ text }] = (await client.query('SELECT txid_current_snapshot()::text AS text')).rows
    const [, next = 0, ...running] = (text.match(/\d+/g) as string[]).map((xid) =>
      Number(BigInt.asUintN(32, BigInt(xid))),
    )
    if (xids.every((xid) => compareXids(xid, next) < 0 && !running.includes(xid))) return true
    if (clock.monotonic() >= deadline) return false
    await sleep(clock, visibility.intervalMs, signal)
    signal.throwIfAborted()
  }
}

/** Transaction ids are 32 bits, and wrap around. */
export function compareXids(a: number, b: number): number {
  return (a - b) | 0
}
