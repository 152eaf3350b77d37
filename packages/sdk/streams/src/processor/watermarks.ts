/**
 * Keeps the event time of a task's operators across restarts.
 *
 * An operator closes windows by its watermark. If a restarted task began at time zero, it would
 * accept a late record for a window whose final result it had already emitted. The task therefore
 * commits its watermarks in the metadata string of each input offset, which makes them atomic with
 * its position.
 *
 * Invariant: a task resumes with the watermarks of its last commit. Every operator must therefore
 * register its watermark before `restore`, which ignores the stored fields that it does not know.
 *
 * For example, a task commits the metadata `naru1 65000 Xb3k_9aQ=60000`. The first field names the
 * format. The highest timestamp read from the partition is 65000, and the operator whose name
 * hashes to `Xb3k_9aQ` has reached 60000. After a restart, that operator still treats the window
 * from 0 to 30000 as closed. Further fields, at the end of this file and in output-progress.ts, are
 * for the applications that read the task's output.
 */
import { hash } from 'node:crypto'
import { assert } from '@naru/base'
import { TopologyError } from '../errors.ts'
import type { Journal } from '../state/codec.ts'

/** An event time that only advances, unless the processing step that advanced it is rolled back. */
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
 * Brokers accept 4096 bytes of metadata (`offset.metadata.max.bytes`), some of which go to fixed
 * fields. No room is reserved for `PositionMarks`, because a task omits those if they do not fit.
 */
const availableBytes = 4000
/** A space, an id of 8 characters, `=`, and up to 16 digits. */
const watermarkBytes = 26
/**
 * The room for the offset of one channel. A comma, 4 digits in base 36, a period and 2 more allow
 * for every channel to lead by 1.6 million blocks.
 */
const channelBytes = 8
const maxWatermarks = 150

/** The watermarks of one task's operators. */
export class Watermarks {
  readonly #byId = new Map<string, Watermark>()
  readonly #journal: Journal
  #isRestored = false

  constructor(journal: Journal) {
    this.#journal = journal
  }

  /** Returns the watermark of an operator, and registers it on the first call. */
  named(name: string): Watermark {
    const id = hash('sha256', name, 'base64url').slice(0, 8)
    assert(
      !this.#isRestored || this.#byId.has(id),
      () => `The watermark of ${name} must be registered before the task is restored`,
    )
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
   * Loads the watermarks, and returns the highest timestamp read from the partition. Returns -1 for
   * the metadata of another writer, such as a tool that resets offsets.
   * @param correct Maps a stored time to the time to use, which is earlier if the stored time is
   * too far in the future.
   */
  restore(metadata: string, correct: (time: number) => number): number {
    this.#isRestored = true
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

/**
 * The field with the time of the earliest record that the task has read but not yet processed,
 * because it is still sorting it. An unfinished job counts as a record of time 0.
 */
export const encodePendingTime = (time: number) => (time === Infinity ? '' : ` sorting=${time}`)

export const pendingTimeOf = (metadata: string) =>
  Number(/ sorting=(\d+)/.exec(metadata)?.[1] ?? Infinity)

/**
 * The field with the event time since which the task has written every update of its table. A
 * downstream join cannot rely on the versions before that time.
 */
export const encodeVersionsSince = (time: number) => ` since=${time}`

/** A task without the field may have skipped updates until now. */
export const versionsSinceOf = (metadata: string) =>
  Number(/ since=(-?\d+)/.exec(metadata)?.[1] ?? partitionTimeOf(metadata))

/** The metadata with which one input takes the place of several, and keeps their latest times. */
export function mergedTimesOf(metadata: readonly string[]): string {
  const times = new Map<string, number>()
  const fields = metadata.join(' ').matchAll(/ (?!channels=|unmarked=)([\w-]{8})=(-?\d+)(?= |$)/g)
  for (const [, id = '', time] of fields)
    times.set(id, Math.max(times.get(id) ?? -1, parseTime(time)))
  const watermarks = times.entries().map(([id, time]) => `${id}=${time}`)
  return (
    [version, Math.max(-1, ...metadata.map(partitionTimeOf)), ...watermarks].join(' ') +
    encodeVersionsSince(Math.max(-1, ...metadata.map(versionsSinceOf))) +
    encodePendingTime(Math.min(...metadata.map(pendingTimeOf)))
  )
}

/** The times of `metadata`, for an offset at which the partition had only reached `time`. */
export const withPartitionTime = (metadata: string, time: number) =>
  [version, time, ...mergedTimesOf([metadata]).split(' ').slice(2)].join(' ')

function parseTime(text: string | undefined): number {
  return Number.isSafeInteger(Number(text)) ? Number(text) : -1
}
