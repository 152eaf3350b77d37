import { hash } from 'node:crypto'
import { TopologyError } from '../errors.ts'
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
 * Brokers accept 4096 bytes (`offset.metadata.max.bytes`), of which fixed fields take some. The
 * marks of `PositionMarks` need no share: a task omits them if they do not fit.
 */
const availableBytes = 4000
const watermarkBytes = 26
/** Enough for a channel that is 78 billion records ahead. */
const channelBytes = 8
const maxWatermarks = 150

/**
 * The watermarks of a task's operators. They are committed as offset metadata, so that a closed
 * window stays closed when the task restarts or moves.
 */
export class Watermarks {
  readonly #byId = new Map<string, Watermark>()
  readonly #journal: Journal

  constructor(journal: Journal) {
    this.#journal = journal
  }

  named(name: string): Watermark {
    const id = hash('sha256', name, 'base64url').slice(0, 8)
    const watermark = this.#byId.get(id) ?? new Watermark(this.#journal)
    this.#byId.set(id, watermark)
    if (this.#byId.size <= maxWatermarks) return watermark
    throw new TopologyError(
      `A sub-topology can have at most ${maxWatermarks} windowed operators. Call repartition() before ${name}`,
    )
  }

  /** @throws TopologyError unless the offsets of `count` channels fit beside the watermarks. */
  checkChannels(topic: string, count: number): void {
    const limit = Math.floor((availableBytes - this.#byId.size * watermarkBytes) / channelBytes)
    if (count <= limit) return
    throw new TopologyError(
      `${topic} can carry the watermarks of at most ${limit} upstream tasks, got ${count}. Use fewer partitions, or disable watermarks`,
    )
  }

  encode(partitionTime: number): string {
    const fields = this.#byId.entries().map(([id, { time }]) => `${id}=${time}`)
    return [version, partitionTime, ...fields].join(' ')
  }

  /**
   * Returns the partition time. Ignores the metadata of other writers, such as a reset tool.
   * @param correct Returns the time to use for a stored one.
   */
  restore(metadata: string, correct: (time: number) => number): number {
    const [tag, , ...fields] = metadata.split(' ')
    if (tag !== version) return -1
    for (const field of fields) {
      const [id = '', time] = field.split('=')
      this.#byId.get(id)?.advance(correct(parseTime(time)))
    }
    return correct(partitionTimeOf(metadata))
  }
}

/** The highest timestamp that a task had taken from a partition when it committed, or -1. */
export function partitionTimeOf(metadata: string): number {
  const [tag, time] = metadata.split(' ', 2)
  return tag === version ? parseTime(time) : -1
}

/** The fields of the offset metadata that `Watermarks.encode` has written for operators. */
export const watermarksIn = (metadata: string) =>
  metadata.match(/ (?!channels=|unmarked=)[\w-]{8}=-?\d+(?= |$)/g)?.join('') ?? ''

/** A field of the offset metadata for downstream applications. See `Lookup.heldTime`. */
export const encodeHeldTime = (time: number) => (time === Infinity ? '' : ` held=${time}`)

export const heldTimeOf = (metadata: string) =>
  Number(/ held=(-?\d+)/.exec(metadata)?.[1] ?? Infinity)

/** Another such field. See `Lookup.sortingTime`. */
export const encodeSortingTime = (time: number) => (time === Infinity ? '' : ` sorting=${time}`)

export const sortingTimeOf = (metadata: string) =>
  Number(/ sorting=(\d+)/.exec(metadata)?.[1] ?? Infinity)

/** A field of the tasks that write every update in order. See `Lookup.versionsSince`. */
export const encodeVersionsSince = (time: number) => ` since=${time}`

/** A task without the field may have skipped updates until now. */
export const versionsSinceOf = (metadata: string) =>
  Number(/ since=(-?\d+)/.exec(metadata)?.[1] ?? partitionTimeOf(metadata))

function parseTime(text: string | undefined): number {
  return Number.isSafeInteger(Number(text)) ? Number(text) : -1
}
