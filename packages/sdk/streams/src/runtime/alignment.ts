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
 * Keeps the upstream tasks of an instance level in event time while they have a backlog. Results do
 * not depend on it, but a channel that is far ahead has to be read twice.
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
