import { type Group, nextDeadline } from './group.ts'

/** A lower bound on the next timeout of each group that has one. Idle groups cost nothing. */
export class GroupDeadlines {
  readonly #deadlines = new Map<string, number>()
  #nextMs = Number.POSITIVE_INFINITY

  get nextMs(): number {
    return this.#nextMs
  }

  /** Keeps an earlier bound. */
  track(group: Group, deadlineMs = nextDeadline(group)): void {
    if (deadlineMs >= (this.#deadlines.get(group.groupId) ?? Number.POSITIVE_INFINITY)) return
    this.#deadlines.set(group.groupId, deadlineMs)
    this.#nextMs = Math.min(this.#nextMs, deadlineMs)
  }

  /** Returns the ids of the groups whose bound has passed. They must be tracked again. */
  takeDue(nowMs: number): string[] {
    const due: string[] = []
    this.#nextMs = Number.POSITIVE_INFINITY
    for (const [groupId, deadlineMs] of this.#deadlines) {
      if (deadlineMs <= nowMs) due.push(groupId)
      else this.#nextMs = Math.min(this.#nextMs, deadlineMs)
    }
    for (const groupId of due) this.#deadlines.delete(groupId)
    return due
  }
}
