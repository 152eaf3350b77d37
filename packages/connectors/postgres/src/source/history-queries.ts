/** Asks a server about its history (log-history.ts), on a replication connection. */
import type pg from 'pg'
import { textQuery } from '../query-stream.ts'
import { type Commit, type History, parseTimelines } from './log-history.ts'
import { ReplicationStream } from './replication-stream.ts'
import type { SourceContext } from './source-config.ts'

const serverQuery = `SELECT pg_is_in_recovery() AS "isStandby",
  (extract(epoch FROM pg_postmaster_start_time()) * 1000000)::bigint AS start`

const undefinedFile = '58P01'

export async function readHistory(replication: pg.Client): Promise<History> {
  // In this order, a promotion cannot make a standby's timeline pass for that of a primary.
  const [{ isStandby, start }] = (await replication.query(serverQuery)).rows
  const [{ systemid, timeline }] = (await replication.query('IDENTIFY_SYSTEM')).rows
  // The first timeline has no file, nor has one that pg_resetwal has started.
  const file = Number(timeline) === 1 ? '' : await readHistoryFile(replication, timeline)
  const timelines = parseTimelines(file, Number(timeline))
  return { systemId: systemid, timelines, startMicros: BigInt(start), isStandby }
}

async function readHistoryFile(replication: pg.Client, timeline: string): Promise<string> {
  try {
    return (await replication.query(textQuery(`TIMELINE_HISTORY ${timeline}`))).rows[0]?.[1]
  } catch (error) {
    if ((error as pg.DatabaseError).code === undefinedFile) return ''
    throw error
  }
}

/**
 * Returns the first of `commits` that the slot does not send in its turn. Acknowledges nothing,
 * and leaves the connection streaming.
 */
export async function findMissingCommit(
  context: SourceContext,
  replication: pg.Client,
  commits: readonly Commit[],
): Promise<Commit | undefined> {
  let [next, ...rest] = commits
  if (next === undefined) return undefined
  const stream = await ReplicationStream.open(context, replication, next.lsn)
  for await (const messages of stream.batches()) {
    for (const message of messages) {
      if (message.kind === 'keepalive' && message.lsn > next.lsn) return next
      if (message.kind !== 'begin') continue
      const { lsn, micros = message.micros } = next
      if (message.commitLsn !== lsn || message.micros !== micros) return next
      next = rest.shift()
      if (next === undefined) return undefined
    }
  }
  return next
}
