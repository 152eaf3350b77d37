/**
 * `STATE_TTL`: forgets the keys of an operator that have had no record for a span of event time.
 */
import type { StoreDefinition } from '@naru/streams'
import { encodeTime } from '../formats/sort-key.ts'
import type { Step } from '../plan/steps.ts'
import { graceOf } from '../plan/watermarks.ts'
import { DOUBLE, STRING } from '../types/sql-type.ts'
import { rowStore } from './row-stores.ts'
import type { OperatorTask } from './runtime.ts'

/** More than a record can add, so that expiry keeps up with any input. */
const rowsPerRecord = 8
/** For the keys that are still due when the input pauses. */
const idleSweep = { type: 'wallClock', intervalMs: 5000 } as const
const rowsPerIdleSweep = 5000
/** No key of an operator is empty. */
const clockId = ''

/**
 * Deletes the state of a key, and emits its tombstones at `timestamp`. Returns how many rows it
 * had.
 */
export type Forget = (id: string, timestamp: number) => number

export interface Expiry {
  readonly stores: readonly StoreDefinition[]
  /** Returns the function to call before each record of a key is applied. */
  open(task: OperatorTask, forget: Forget): (id: string, time: number) => void
}

/**
 * A record finds its key's state expired by its own timestamp, so results do not depend on when a
 * sweep runs. A key is queued once, and again only if it turns out to be active when it is due.
 */
export function expiryOf(name: string, ttlMs: number | undefined, input: Step): Expiry {
  if (ttlMs === undefined) return { stores: [], open: () => () => {} }
  const lagMs = graceOf(input)
  const timesStore = rowStore(`${name}-times`, [DOUBLE])
  const queueStore = rowStore(`${name}-queue`, [STRING], { isOrdered: true })
  const open: Expiry['open'] = (task, forget) => {
    const [times, queue] = [task.getStore(timesStore), task.getStore(queueStore)]
    const timeOf = (id: string) => times.get(id)?.[0] as number | undefined
    const enqueue = (id: string, time: number) => queue.put(encodeTime(time) + id, [id])
    const sweep = (now: number, maxRows: number) => {
      // A row that is within its source's lag must still find the state of its key.
      const settled = Math.min(now, task.watermark ?? now) - lagMs
      let rows = 0
      for (const { key, value } of queue.range(undefined, encodeTime(settled - ttlMs + 1))) {
        const id = value[0] as string
        const latest = timeOf(id) as number
        queue.delete(key)
        if (settled - latest < ttlMs) enqueue(id, latest)
        else {
          times.delete(id)
          rows += forget(id, now)
        }
        if (++rows >= maxRows) return
      }
    }
    // The task's stream time would include its other inputs, which can be far ahead.
    task.schedule(idleSweep, () => sweep(timeOf(clockId) ?? 0, rowsPerIdleSweep))
    return (id, timestamp) => {
      // A row from the future must not expire the others.
      const reached = Math.max(0, task.streamTime)
      const time = Math.min(timestamp, reached)
      const now = Math.max(time, Math.min(timeOf(clockId) ?? 0, reached))
      times.put(clockId, [now])
      sweep(now, rowsPerRecord)
      const latest = timeOf(id)
      // Stream time is stale if only rows from the future have arrived since the start or a pause.
      // A key that was dated by it would expire as soon as time advances.
      const seenAt =
        timestamp > time ? Math.max(time, Math.min(timestamp, task.wallClockTime)) : time
      if (latest === undefined) enqueue(id, seenAt)
      else if (time - latest >= ttlMs) forget(id, time)
      times.put(id, [Math.max(seenAt, latest ?? seenAt)])
    }
  }
  return { stores: [timesStore, queueStore], open }
}
