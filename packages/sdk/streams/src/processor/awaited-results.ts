import type { NodeTime } from './node-time.ts'
import type { TaskScope } from './task-scope.ts'
import type { Watermark } from './watermarks.ts'

/**
 * Tells whether the wall clock is going to release results at a sink. They would be late downstream
 * if the task counted as idle until then.
 */
export class AwaitedResults {
  readonly #scope: TaskScope
  /** The highest timestamp of the records that were ahead of the time of their input. */
  readonly #latest: Watermark
  /** The same for those that were ahead of the clock too. */
  readonly #latestEarly: Watermark

  /** Undefined if the task delays no results. */
  static of(scope: TaskScope): AwaitedResults | undefined {
    const { nodes, time } = scope.options.subtopology
    const isDelayed = nodes.some((it) => it.kind === 'sink' && time?.nodes.get(it.name)?.delayMs)
    return isDelayed && time?.reachesAllWriters ? new AwaitedResults(scope) : undefined
  }

  private constructor(scope: TaskScope) {
    this.#scope = scope
    this.#latest = scope.watermarks.named(':latest')
    this.#latestEarly = scope.watermarks.named(':latest-early')
  }

  /** Notes a record whose timestamp the time of its input does not cover. */
  add(timestamp: number): void {
    const highest = this.#scope.futureLimit.isEarly(timestamp) ? this.#latestEarly : this.#latest
    highest.advance(timestamp)
  }

  hasAny(node: NodeTime | undefined): boolean {
    const times = node?.inputs.map(({ partitionTime }) => partitionTime) ?? []
    return this.#isPending(node, Math.max(this.#latest.time, ...times))
  }

  /** No record waits for the result of an early one. Only the clock of a reader does. */
  hasEarly(node: NodeTime): boolean {
    return this.#isPending(node, this.#latestEarly.time)
  }

  #isPending(node: NodeTime | undefined, timestamp: number): boolean {
    if (this.#scope.options.idleWatermarkLagMs === undefined || timestamp < 0) return false
    if (node === undefined || node.delayMs === 0 || node.inputs.length === 0) return false
    return timestamp + node.leadMs > node.watermark
  }
}
