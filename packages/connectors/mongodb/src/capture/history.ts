/**
 * Notices that a deployment was restored to an earlier state. An election needs no check, because
 * change streams and copies read only what a majority has committed.
 *
 * The server accepts the token of an idle stream in any history, and on a new replica set even one
 * that precedes its oplog. So a position also names the last change that the source has read.
 */
import { ConnectError } from '@naru/connect-api'
import { type Document, Timestamp } from 'mongodb'
import { historyHint, historyLost } from '../client.ts'
import { type Capture, nameOf, openStream } from './capture.ts'
import type { LastChange, StreamPosition } from './position.ts'

class ForkedHistoryError extends ConnectError {
  readonly code = historyLost
}

/** The `_data` of a resume token is a KeyString in hex, which starts with the cluster time. */
export function timeOfToken(data: unknown): Timestamp | undefined {
  const [, t, i] = /^82([\dA-F]{8})([\dA-F]{8})/i.exec(String(data)) ?? []
  if (t === undefined || i === undefined) return undefined
  return new Timestamp({ t: Number.parseInt(t, 16), i: Number.parseInt(i, 16) })
}

/** Throws an error with the code `historyLost` if the position belongs to another history. */
export async function checkHistory(
  capture: Capture,
  position: StreamPosition,
  signal: AbortSignal,
): Promise<void> {
  if (!('token' in position)) return
  const { lastChange, token } = position
  // Only a member of a replica set has `lastWrite`, not a router.
  const { lastWrite } = await capture.client.db('admin').command({ hello: 1 })
  const time = timeOfToken(token['_data'])
  if (time !== undefined && lastWrite?.opTime?.ts?.lessThan(time))
    throw forked('ends before the stored position', time)
  if (lastChange?.scope !== nameOf(capture.scope)) return
  if (await lacksChange(capture, lastChange, signal))
    throw forked('lacks the last change that the source has read', lastChange.time)
}

function forked(problem: string, { t }: Timestamp): ConnectError {
  const time = Temporal.Instant.fromEpochMilliseconds(t * 1000)
  const message = `MongoDB was restored or replaced: its oplog ${problem}, of ${time}`
  return new ForkedHistoryError(message, { hint: historyHint })
}

/** False if the change has aged out of the oplog, which is normal for an idle collection. */
async function lacksChange(
  capture: Capture,
  { time }: LastChange,
  signal: AbortSignal,
): Promise<boolean> {
  const options = { startAtOperationTime: time, batchSize: 1, maxAwaitTimeMS: 100 }
  try {
    await using stream = openStream(capture, [{ $project: { _id: 1 } }], options)
    for (;;) {
      signal.throwIfAborted()
      const change: Document | null = await stream.tryNext()
      if (change !== null) return timeOfToken(change['_id']['_data'])?.equals(time) === false
      const reached = timeOfToken((stream.resumeToken as Document | null)?.['_data'])
      if (reached?.greaterThan(time)) return true
    }
  } catch (error) {
    if ((error as { code?: unknown }).code === historyLost) return false
    throw error
  }
}
