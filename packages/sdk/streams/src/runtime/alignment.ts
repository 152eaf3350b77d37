/** Bounds the delay of a task that is ahead, and the wait for one that is stuck. */
const maxPauseMs = 500
/** A longer gap between updates, such as a commit, says nothing about a task's progress. */
const maxStepMs = 50

/** A task that writes to a repartition topic with watermarks. */
export interface Writer {
  readonly id: string
  /** The tasks of a group write to the same topics. */
  readonly group: number
  /** The task's stream time. */
  readonly time: number
  readonly hasBacklog: boolean
}

/**
 * Pauses the tasks of an instance that are ahead, in event time, of another task that has a backlog
 * and writes to the same repartition topics. This is only an optimization. The reader of such a
 * topic merges the tasks' records by time, and if one task is too far ahead to buffer, must fetch
 * its records a second time (processor/repartition-input.ts).
 */
export class Alignment {
  /** How soon `update` is due, even if no records arrive. */
  wakeUpDelayMs = Infinity
  #updatedAt = 0
  #progress = new Map<string, { readonly time: number; readonly waitedMs: number }>()

  /** Returns the ids of the tasks that should get no input for now. */
  update(writers: readonly Writer[], now: number): Set<string> {
    const previous = this.#progress
    const stepMs = Math.min(now - this.#updatedAt, maxStepMs)
    this.#updatedAt = now
    this.#progress = new Map()
    const advancing = writers.filter(({ id, time }) => {
      const known = previous.get(id)
      const waitedMs = known?.time === time ? known.waitedMs + stepMs : 0
      this.#progress.set(id, { time, waitedMs })
      return waitedMs < maxPauseMs
    })
    const slowest = new Map<number, number>()
    for (const { group, time, hasBacklog } of advancing) {
      if (hasBacklog) slowest.set(group, Math.min(time, slowest.get(group) ?? time))
    }
    const held = advancing.filter(({ group, time }) => time > (slowest.get(group) ?? time))
    this.wakeUpDelayMs = held.length > 0 ? maxStepMs : Infinity
    return new Set(held.map(({ id }) => id))
  }
}
