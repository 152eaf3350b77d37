/**
 * Builds `SESSION` in FROM, for a query that needs the single rows and not only their aggregate.
 * The bounds of a session are unknown until it closes, so its rows are stored until then, and are
 * emitted with the bounds appended.
 */
import { processWithTimers, type TimerSupplier } from '@naru/streams/internal'
import { SqlError } from '../errors.ts'
import type { Key } from '../formats/row-serde.ts'
import { encodeTime } from '../formats/sort-key.ts'
import type { WindowStep } from '../plan/steps.ts'
import { graceOf } from '../plan/watermarks.ts'
import { DOUBLE } from '../types/sql-type.ts'
import type { Row } from '../types/value.ts'
import { type Change, groupChanges } from './groups.ts'
import { allColumns, rowEncoder, rowStore, typesOf } from './row-stores.ts'
import { type BuildContext, type Stream, stateSerdes } from './runtime.ts'
import { boundsOf } from './windows.ts'

/** Sorts after every encoded time. */
const last = '\xff'

/** The times of its first and last row, and the number of its rows. */
type Session = readonly [first: number, last: number, count: number]

/** A session of the partition `id` whose rows are being emitted, and so deleted. */
interface Closed {
  readonly id: string
  readonly start: number
  readonly end: number
}

export function buildSessions(step: WindowStep, input: Stream, context: BuildContext): Stream {
  if (step.usesWallClock) {
    const message =
      'Sessions of PROCTIME() must be aggregated directly, by their PARTITION BY columns'
    throw new SqlError('INVALID_WINDOW', message, { at: step.at, hint: 'Filter in a subquery.' })
  }
  const { name, partitionBy: keys, sizeMs: gapMs } = step
  /** By partition and the time of the last row. */
  const sessionsStore = rowStore(`${name}-sessions`, [DOUBLE, DOUBLE, DOUBLE], { isOrdered: true })
  /** By partition and time, then by the session's row count, which separates rows of one time. */
  const rowsStore = rowStore(`${name}-rows`, step.input.types, { isOrdered: true })
  const idOf = rowEncoder(typesOf(keys))
  const supplier: TimerSupplier<Row, Change, Key | null, Row | null, Closed> = (task) => {
    const [sessions, rows] = [task.getStore(sessionsStore), task.getStore(rowsStore)]
    return {
      process({ key, value: [, row], timestamp }) {
        if (timestamp < task.closeTime) return void task.countLate(timestamp)
        const id = idOf(key)
        let [start, end, size] = [timestamp, timestamp, 1]
        for (const entry of sessions.range(id + encodeTime(timestamp - gapMs), id + last)) {
          const [from, to, count] = entry.value as Session
          if (from > timestamp + gapMs) break
          ;[start, end, size] = [Math.min(start, from), Math.max(end, to), size + count]
          sessions.delete(entry.key)
          task.deleteTimer(to + gapMs, id)
        }
        sessions.put(id + encodeTime(end), [start, end, size])
        rows.put(id + encodeTime(timestamp) + encodeTime(size), row)
        task.setTimer(end + gapMs, id)
        return undefined
      },
      onTimer(end, id) {
        const [start] = sessions.get(id + encodeTime(end - gapMs)) as Session
        sessions.delete(id + encodeTime(end - gapMs))
        return { id, start, end }
      },
      *resume({ id, start, end }) {
        for (const { key, value: row } of rows.range(id, id + encodeTime(end - gapMs) + last)) {
          yield () => {
            rows.delete(key)
            const value = row.concat(boundsOf(start, end))
            task.release({ key: null, value, timestamp: end - 1, headers: [] })
          }
        }
      },
    }
  }
  const values = allColumns(step.input, step.time)
  const grouping = { name, input: step.input, keys, values, keepsNullKeys: true, ttlMs: undefined }
  return processWithTimers(groupChanges(grouping, input, context), supplier, {
    ...stateSerdes(step),
    name,
    stores: [sessionsStore, rowsStore],
    graceMs: graceOf(step.input),
    resultTimeMs: -1,
  })
}
