import { BlockWriter } from './block-writer.ts'
import { FutureLimit } from './future-limit.ts'
import { LateRecords } from './late-records.ts'
import type { OperatorTime } from './node-time.ts'
import { PendingWork } from './pending-work.ts'
import type { TaskOptions } from './ports.ts'
import { PunctuationQueue } from './punctuation-queue.ts'
import { type Step, StepRunner } from './step-runner.ts'
import { Watermarks } from './watermarks.ts'

/** An operator with calls in flight. A commit waits until it is empty. */
export interface AsyncStage {
  readonly isEmpty: boolean
  /** Whether upstream operators must pause. */
  readonly isFull: boolean
  /** Starts the calls that may start, and takes the next result if it is ready. */
  poll(): Step | undefined
}

/** An operator that holds back updates until the next commit. */
export interface UpdateBuffer {
  readonly isEmpty: boolean
  drain(): Iterable<Step>
}

/** What the nodes of one task share. */
export class TaskScope {
  readonly id: string
  readonly options: TaskOptions
  readonly runner: StepRunner
  readonly watermarks: Watermarks
  readonly futureLimit: FutureLimit
  /** By name, upstream first. */
  readonly operatorTimes = new Map<string, OperatorTime>()
  readonly lateRecords: LateRecords
  /** Signals that asynchronous work has settled. */
  readonly wake: () => void
  readonly punctuations = { streamTime: new PunctuationQueue(), wallClock: new PunctuationQueue() }
  /** The asynchronous stages, upstream first. */
  readonly asyncStages: AsyncStage[] = []
  /** Upstream first. */
  readonly updateBuffers: UpdateBuffer[] = []
  /** For each operator that sorts an unordered stream, the earliest timestamp that it holds. */
  readonly sortingTimes: (() => number)[] = []
  readonly blockWriters: BlockWriter[] = []
  readonly pendingWork: PendingWork
  /** The highest timestamp of the records that have advanced time. */
  streamTime = -1
  /** The highest `Lookup.versionsSince` of the inputs. */
  versionsSince = -1
  isCommitRequested = false

  constructor(options: TaskOptions, wake: () => void) {
    this.id = `${options.subtopology.id}_${options.partition}`
    this.options = options
    this.wake = wake
    this.runner = new StepRunner(options, wake)
    this.pendingWork = new PendingWork(this.runner, this.asyncStages)
    this.watermarks = new Watermarks(this.runner)
    this.futureLimit = new FutureLimit(options.clock, options.maxFutureMs)
    this.lateRecords = new LateRecords(options, this.runner)
  }

  /** Without watermarks, the sinks of a topic share a writer, so that their rows stay in order. */
  blockWriterOf(topic: string, channel: number): BlockWriter {
    const known = this.blockWriters.find((it) => it.topic === topic && it.channel === channel)
    if (known !== undefined) return known
    const writer = new BlockWriter(topic, channel, this.options)
    this.blockWriters.push(writer)
    return writer
  }

  /**
   * Sets a restored event time back to the wall clock if it is more than `maxFutureMs` ahead. An
   * older release without that limit may have stored such a time, which would make every further
   * record late.
   */
  readonly correctTime = (time: number): number => {
    if (!this.futureLimit.isExceededBy(time)) return time
    const { clock, logger } = this.options
    const now = clock.now()
    const err = new RangeError(
      `Task ${this.id} was at the future time ${time}, and continues at ${now}`,
    )
    logger?.warn('streams-event-time-reset', { task: this.id, err })
    return now
  }
}
