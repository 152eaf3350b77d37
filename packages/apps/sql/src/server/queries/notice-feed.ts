/**
 * Decides when a client gets the notices of its query. A count or a watermark can change all the
 * time, so each subject is repeated ever more rarely. A *hint* is sent only without rows.
 */
import type { Notice } from '../query-report.ts'

/** How long a query must have been without rows before it gets hints. */
const quietMs = 3000
const repeatMs = { initial: 5000, max: 60_000 }

interface Subject {
  /** The current message, and since when it has been that. */
  message: string
  since: number
  sentMessage: string | undefined
  mayRepeatAt: number
  intervalMs: number
}

/** All times are on the monotonic clock. */
export class NoticeFeed {
  readonly #subjects = new Map<string, Subject>()
  #rowCount = 0
  #lastRowAt: number

  constructor(startedAt: number) {
    this.#lastRowAt = startedAt
  }

  /** Selects those of the current notices that are to be sent now. */
  due(notices: readonly Notice[], rowCount: number, now: number): Notice[] {
    if (rowCount > this.#rowCount) this.#lastRowAt = now
    this.#rowCount = rowCount
    return notices.filter(({ subject: name, message, isHint }) => {
      const subject = this.#update(name, message, now)
      if (message === subject.sentMessage || now < subject.mayRepeatAt) return false
      // Between two windows, a query has no rows although it advances. Once it has had rows, it
      // therefore gets only the hints that have stopped changing.
      const quietSince = Math.max(this.#lastRowAt, rowCount > 0 ? subject.since : -Infinity)
      if (isHint && now - quietSince < quietMs) return false
      subject.sentMessage = message
      subject.mayRepeatAt = now + subject.intervalMs
      subject.intervalMs = Math.min(2 * subject.intervalMs, repeatMs.max)
      return true
    })
  }

  /** Selects the notices that the client still lacks when its query ends. */
  last(notices: readonly Notice[], hasRows: boolean): Notice[] {
    return notices.filter(
      ({ subject, message, isHint }) =>
        !(isHint && hasRows) && message !== this.#subjects.get(subject)?.sentMessage,
    )
  }

  #update(name: string, message: string, now: number): Subject {
    const subject = this.#subjects.get(name) ?? {
      message,
      since: now,
      sentMessage: undefined,
      mayRepeatAt: now,
      intervalMs: repeatMs.initial,
    }
    if (message !== subject.message) Object.assign(subject, { message, since: now })
    this.#subjects.set(name, subject)
    return subject
  }
}
