import type { Idleness, Input } from './input.ts'
import type { TaskOptions } from './ports.ts'
import type { ChannelLayout } from './progress.ts'

const minIntervalMs = 100

/** The progress of a task at one moment. */
interface Sample {
  readonly time: number
  readonly positions: ReadonlyMap<Input, bigint>
}

interface Round extends Sample {
  /** From when on a lookup counts, on the monotonic clock. */
  dueAt: number
  /** What the task must read, once the writers have caught up, and the time that it then has. */
  goal?: { readonly offsets: ReadonlyMap<Input, bigint>; readonly time: number } | undefined
}

/**
 * Holds back the time of a task whose input has writers that run at different speeds. The time of
 * a record counts only once all writers have processed the input that they had when it was read,
 * and the task has read what they made of it (docs/internals/WATERMARKS.md).
 */
export class WriterHold {
  readonly #inputs: readonly Input[]
  /** The inputs that are not detached. The time of a table says nothing about that of a stream. */
  readonly #streams: readonly Input[]
  readonly #layout: ChannelLayout
  readonly #idleness: Idleness
  readonly #options: TaskOptions
  /** The inputs that have an unordered writer. They change when applications come and go. */
  #unordered: readonly Input[] = []
  #checkedAt = -Infinity
  #released: Sample = { time: -1, positions: new Map() }
  #round: Round | undefined

  constructor(
    inputs: readonly Input[],
    layout: ChannelLayout,
    idleness: Idleness,
    options: TaskOptions,
  ) {
    this.#inputs = inputs
    this.#streams = inputs.filter(
      ({ topic }) => !options.subtopology.time?.detachedTopics.has(topic),
    )
    this.#layout = layout
    this.#idleness = idleness
    this.#options = options
    this.#findUnordered(options.clock.monotonic())
  }

  /** The time up to which the task has read what the writers are going to write. */
  readonly limit = (): number => (this.#unordered.length === 0 ? Infinity : this.#released.time)

  get isHolding(): boolean {
    return this.#mergedTime > this.limit()
  }

  /** A downstream task must not take this one for idle while it has time to release. */
  positionOf(input: Input): bigint {
    return this.isHolding ? (this.#released.positions.get(input) ?? 0n) : input.position
  }

  /** Returns whether the limit has risen. */
  update(): boolean {
    const { clock, timeoutMs } = this.#idleness
    const [now, before] = [clock.monotonic(), this.limit()]
    if (now >= this.#checkedAt + minIntervalMs) this.#findUnordered(now)
    if (!this.isHolding) return this.limit() > before
    // The sources of the writers get as long to deliver as an idle partition does.
    const dueAt = now + Math.max(timeoutMs, minIntervalMs)
    this.#round ??= {
      time: this.#mergedTime,
      positions: new Map(this.#inputs.map((input) => [input, input.position])),
      dueAt,
    }
    const round = this.#round
    const goal = round.goal ?? this.#findGoal(round, now)
    if (goal === undefined) return false
    round.goal = goal
    for (const [input, offset] of goal.offsets) if (input.position < offset) return false
    const isComplete = goal.time >= round.time
    const { positions } = isComplete ? round : this.#released
    this.#released = { time: Math.max(goal.time, this.#released.time), positions }
    // A busy task would never complete a round whose time keeps moving.
    this.#round = isComplete ? undefined : { ...round, dueAt, goal: undefined }
    return this.limit() > before || this.update()
  }

  get #mergedTime(): number {
    let time = -1
    for (const input of this.#streams) time = Math.max(time, input.time)
    return time
  }

  /** The order of a table does not matter: a join waits for its backlog. */
  #findUnordered(now: number): void {
    const { subtopology, upstream } = this.#options
    const { time: plan } = subtopology
    const isUnordered = (topic: string) =>
      plan?.unorderedTopics.has(topic) || upstream?.(topic).some((it) => it.isUnordered)
    // Where operators are held, the channels of a repartition topic have the held time already.
    const isHeld = (topic: string) =>
      plan?.usesWatermarks && subtopology.repartitionTopics.includes(topic)
    this.#checkedAt = now
    this.#unordered = this.#streams.filter(
      ({ topic }) =>
        !isHeld(topic) &&
        !plan?.tableTopics.has(topic) &&
        this.#layout.inputsBefore(topic).some(isUnordered),
    )
  }

  #findGoal({ dueAt, time }: Round, now: number): Round['goal'] {
    const idleness = this.#idleness
    const { ends } = idleness
    if (now < dueAt) {
      idleness.wakeAt = Math.min(idleness.wakeAt, dueAt)
      return undefined
    }
    const lookups = this.#unordered.flatMap(({ topic }) => ends?.lookupsOf(topic) ?? [])
    const stale = lookups.filter(({ requestedAt }) => requestedAt < dueAt)
    if (ends === undefined || stale.length > 0) {
      idleness.needsEndOffsets ||= ends === undefined || stale.some(({ isPending }) => !isPending)
      return undefined
    }
    const { partition, subtopology } = this.#options
    const endOf = ({ topic }: Input) =>
      subtopology.repartitionTopics.includes(topic)
        ? ends.positionsOf(topic).reduce((a, b) => a + b, 0n)
        : ends.endOf(topic, partition)
    // The writers do not merge their inputs, so one that is still advancing can be far behind.
    const active = lookups
      .flatMap(({ writerInputs = [] }) => writerInputs)
      .filter(({ advancedAt }) => advancedAt > dueAt - idleness.timeoutMs)
    const limits = [...lookups.map((it) => it.heldTime ?? Infinity), ...active.map((it) => it.time)]
    return {
      offsets: new Map(this.#unordered.map((input) => [input, endOf(input)])),
      time: limits.reduce((a, b) => Math.min(a, b), time),
    }
  }
}
