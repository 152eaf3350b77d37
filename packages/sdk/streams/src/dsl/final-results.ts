/**
 * Emits the result of each window once, when it closes (`emit: 'onWindowClose'`). Any number of
 * windows can close together, so this runs as a job that a commit can interrupt
 * (processor/pending-work.ts). `markReleased` lets downstream event time advance only as far as the
 * window being emitted, so that the remaining results are not late there.
 */
import type { OperatorTime } from '../processor/node-time.ts'
import { parseTimedId, type TimedKey } from '../state/key-layout.ts'
import { packHeaders, unpackHeaders } from '../state/schema-headers.ts'
import type { StreamRecord } from '../topology/processor-api.ts'
import { releaseStep } from './graph-builder.ts'
import type { TableWriter } from './table-writer.ts'

/**
 * A job's cursor: it emits the windows that closed from `before` to `now`, resuming after `last`.
 */
interface Closing<Headers = StreamRecord['headers']> {
  readonly before: number
  readonly now: number
  readonly headers: Headers
  last: TimedKey | undefined
}

/**
 * Returns the function that emits the windows that have closed since the time `before`.
 * @param openMs From a window's start, or a session's end, until it closes.
 * @param resultTimeMs From there to the timestamp of the result. Default: that of the last record.
 */
export function finalResults(
  { store, context }: TableWriter,
  time: OperatorTime,
  openMs: number,
  resultTimeMs: number | undefined,
) {
  const isSession = store.raw.definition.kind === 'session'
  const jobs = context.resumable<Closing, Closing<string[]>>(store, {
    *steps(closing, { position }) {
      const { before, now, headers, last } = closing
      const closed = now < openMs ? [] : store.raw.scanTime(before - openMs + 1, now - openMs, last)
      for (const entry of closed) {
        const { id, data: value } = entry
        const origin = store.windowOf(id)[isSession ? 'end' : 'start']
        const timestamp = resultTimeMs === undefined ? entry.timestamp : origin + resultTimeMs
        time.markReleased(origin + openMs)
        closing.last = parseTimedId(id)
        yield releaseStep(position, { key: store.raw.changelogKey(id), value, timestamp }, () => {
          const change = { newValue: store.decode(entry), oldValue: null }
          context.emit({ key: store.windowedKeyOf(id), value: change, timestamp, headers })
        })
      }
      time.markReleased(now)
    },
    save: (closing) => ({ ...closing, headers: packHeaders(closing.headers, null, null) }),
    load: (saved) => ({ ...saved, headers: unpackHeaders(saved.headers, null, null) }),
  })
  return (before: number, headers: StreamRecord['headers'] = []) =>
    jobs.add({ before, now: time.now, headers, last: undefined })
}
