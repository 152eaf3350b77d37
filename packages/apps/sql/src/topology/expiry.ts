/**
 * Implements `STATE_TTL`: deletes an operator's state for the keys that have had no record for a
 * span of event time. One store has the time of each key's latest record, and another queues the
 * keys by time. With each record, a few expired keys are deleted from that queue.
 */
import type { StoreDefinition } from '@naru/streams'
import { encodeTime } from '../formats/sort-key.ts'
import type { Step } from '../plan/steps.ts'
import { graceOf } from '../plan/watermarks.ts'
import { DOUBLE, STRING } from '../types/sql-type.ts'
import { rowStore } from './row-stores.ts'
import type { OperatorTask } from './runtime.ts'

/**
 * The rows swept per record. This exceeds what a record adds, so expiry keeps up with any input.
 */
const rowsPerRecord = 8
/** Records drive the sweeps, so a timer must continue them while the input pauses. */
const idleSweep = { type: 'wallClock', intervalMs: 5000 } as const
const rowsPerIdleSweep = 5000
/** The entry with the operator's own event time. No real key is empty, so none collides with it. */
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
 * Each record first checks by its own timestamp whether its key has expired, so its result does not
 * depend on whether a sweep has reached that key. A record does not move its key in the queue.
 * Instead, the sweep queues a key again if it has had a record meanwhile.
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
    // Uses the operator's own time. The task's stream time includes its other inputs, which can be
    // far ahead.
    task.schedule(idleSweep, () => sweep(timeOf(clockId) ?? 0, rowsPerIdleSweep))
    return (id, timestamp) => {
      // The stream time ignores rows from the future. Capping by it keeps such a row from expiring
      // all other keys.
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
