import type { Journal } from '../state/codec.ts'

/** An event time that only advances. */
export class Watermark {
  time = -1
  readonly #journal: Journal

  constructor(journal: Journal) {
    this.#journal = journal
  }

  /** Returns the resulting time. */
  advance(time: number): number {
    const previous = this.time
    if (time <= previous) return previous
    this.time = time
    this.#journal.onRollback(() => {
      this.time = previous
    })
    return time
  }
}

const version = 'naru1'

/**
 * The watermarks of a task's operators. They are committed as offset metadata, so that a closed
 * window stays closed when the task restarts or moves.
 */
export class Watermarks {
  readonly #byName = new Map<string, Watermark>()
  readonly #journal: Journal

  constructor(journal: Journal) {
    this.#journal = journal
  }

  named(name: string): Watermark {
    const watermark = this.#byName.get(name) ?? new Watermark(this.#journal)
    this.#byName.set(name, watermark)
    return watermark
  }

  encode(partitionTime: number): string {
    const fields = this.#byName.entries().map(([name, { time }]) => `${name}=${time}`)
    return [version, partitionTime, ...fields].join(' ')
  }

  /** Returns the partition time. Ignores the metadata of other writers, such as a reset tool. */
  restore(metadata: string): number {
    const [tag, partitionTime, ...fields] = metadata.split(' ')
    if (tag !== version) return -1
    for (const field of fields) {
      const [name = '', time] = field.split('=')
      this.#byName.get(name)?.advance(parseTime(time))
    }
    return parseTime(partitionTime)
  }
}

function parseTime(text: string | undefined): number {
  return Number.isSafeInteger(Number(text)) ? Number(text) : -1
}
