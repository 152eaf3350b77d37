/**
 * Publishes how far a task has come in writing an output topic, for the applications that read it.
 *
 * This is what a progress record does in a repartition topic (progress.ts). An output has ordinary
 * consumers, which must not see such records, so the task uses the metadata of its committed
 * offsets instead. That is atomic with the output too. runtime/upstream.ts has the reader's side.
 *
 * For example, in ` out.1x9k2ab=1,3,65000,0,61000,` the name is a hash of the topic's. The task is
 * the second of three that write the topic. It has reached the time 65000, does not delay records,
 * and has seen no timestamp above 61000. The last value would be the hash of its slowest input.
 */
import { crc32 } from 'node:zlib'
import { anyTopic, type PlannedOutput } from '../topology/output-plan.ts'
import type { Input } from './input.ts'
import type { TaskScope } from './task-scope.ts'

/** What a task has published about one output. */
export interface Publication {
  /** The number of the task among the `taskCount` tasks of its application that write the topic. */
  readonly task: number
  readonly taskCount: number
  /**
   * The event time of the task's sinks, or -1. No record that is still to come is further behind it
   * than `delayMs` and the lag of its source. Undefined if no watermark reaches the sinks.
   */
  readonly time: number | undefined
  readonly delayMs: number
  /** The highest timestamp that the task has read or written. */
  readonly latestTime: number
  /** The `topicIdOf` the input that limits `time`. Empty unless the task combines several. */
  readonly slowestInput: string
}

export const topicIdOf = (topic: string) => crc32(topic).toString(36)

const fieldPattern = / out\.(\w+)=(\d+),(\d+),(-?\d+|Infinity|),(\d+),(-?\d+),(\w*)/g

export function publicationsIn(metadata: string, topic: string): Publication[] {
  const ids = [topicIdOf(topic), topicIdOf(anyTopic)]
  return [...metadata.matchAll(fieldPattern)]
    .filter(([, id = '']) => ids.includes(id))
    .map(([, , task, taskCount, time, delayMs, latestTime, slowestInput = '']) => ({
      task: Number(task),
      taskCount: Number(taskCount),
      time: time ? Number(time) : undefined,
      delayMs: Number(delayMs),
      latestTime: Number(latestTime),
      slowestInput,
    }))
}

/** The progress of one task in one output. */
export class OutputProgress {
  readonly plan: PlannedOutput
  /** The start of `field`, which identifies the output and the task. */
  readonly name: string
  readonly #scope: TaskScope
  readonly #inputs: readonly Input[]
  readonly #sinkTime: () => number
  #time = -1
  #latestTime = -1

  /**
   * @param inputs The inputs that feed the sinks.
   * @param sinkTime The time of the slowest sink, after a flush.
   */
  constructor(
    plan: PlannedOutput,
    scope: TaskScope,
    inputs: readonly Input[],
    sinkTime: () => number,
  ) {
    const { partition, partitionCountOf = () => 1, committed = [] } = scope.options
    const counts = plan.writers.map((topics) => Math.max(...topics.map(partitionCountOf)))
    const sum = (terms: readonly number[]) => terms.reduce((a, b) => a + b, 0)
    const task = sum(counts.slice(0, plan.index)) + partition
    this.plan = plan
    this.#scope = scope
    this.#inputs = inputs
    this.#sinkTime = sinkTime
    this.name = ` out.${topicIdOf(plan.topic)}=${task},${sum(counts)},`
    // A restarted task knows only the times of its records, and needs a while to learn the rest.
    for (const { metadata } of committed) {
      for (const { time = -1, latestTime } of publicationsIn(metadata, plan.topic)) {
        if (time < Infinity) this.#time = scope.correctTime(time)
        this.onWrite(latestTime)
      }
    }
  }

  onWrite(timestamp: number): void {
    if (timestamp > this.#latestTime && !this.#scope.futureLimit.isExceededBy(timestamp))
      this.#latestTime = timestamp
  }

  /** The field of the offset metadata as of the last `advance`. */
  get field(): string {
    const { hasWatermark, delayMs } = this.plan
    const inputs = this.#inputs
    // A task has no inputs here if their topics have too few partitions. It never writes a record.
    const time = inputs.length === 0 ? Infinity : this.#time
    const slowest = inputs.length > 1 ? inputs.toSorted((a, b) => a.time - b.time)[0] : undefined
    const values = [hasWatermark ? time : '', delayMs, this.#latestTime]
    return this.name + [...values, slowest ? topicIdOf(slowest.topic) : ''].join()
  }

  /** Call it after a flush, when no record is on its way to the sinks. */
  advance(): void {
    for (const { partitionTime } of this.#inputs) this.onWrite(partitionTime)
    if (this.plan.hasWatermark && this.#scope.pendingWork.size === 0)
      this.#time = Math.max(this.#time, Math.floor(this.#sinkTime()))
  }
}
