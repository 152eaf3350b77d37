import { checkSynchronous, type Step } from './step-runner.ts'

export interface Punctuation {
  dueAt: number
  readonly intervalMs: number
  readonly punctuator: (timestamp: number) => void
}

/** The punctuators of one notion of time. */
export class PunctuationQueue {
  /** Sorted by `dueAt`. */
  readonly #queue: Punctuation[] = []

  get nextDueAt(): number {
    return this.#queue.length === 0 ? Infinity : (this.#queue[0] as Punctuation).dueAt
  }

  add(punctuation: Punctuation): void {
    const at = this.#queue.findLastIndex(({ dueAt }) => dueAt <= punctuation.dueAt)
    this.#queue.splice(at + 1, 0, punctuation)
  }

  delete(punctuation: Punctuation): boolean {
    const at = this.#queue.indexOf(punctuation)
    if (at >= 0) this.#queue.splice(at, 1)
    return at >= 0
  }

  /** Returns a punctuation that is due, and moves it to its first interval after `now`. */
  takeDue(now: number): Step | undefined {
    if (now < this.nextDueAt) return undefined
    const due = this.#queue.shift() as Punctuation
    due.dueAt = now + due.intervalMs - ((now - due.dueAt) % due.intervalMs)
    this.add(due)
    return { position: undefined, timestamp: now, run: () => checkSynchronous(due.punctuator(now)) }
  }
}
