import type { Clock } from '@naru/base'
import type { LocalReplica } from '../partitions/local-replica.ts'

export interface WatchedPartition {
  readonly replica: Pick<LocalReplica, 'watch'> | undefined
}

/** Watches the replicas of a fetch, and ends as soon as one of them changes. */
export class ReplicaWatch {
  #subscriptions: ((() => void) | undefined)[] | undefined
  #wake: (() => void) | undefined

  constructor(partitions: readonly WatchedPartition[]) {
    this.#subscriptions = partitions.map(({ replica }) => replica?.watch(this.end))
  }

  get hasEnded(): boolean {
    return this.#subscriptions === undefined
  }

  readonly end = (): void => {
    for (const unwatch of this.#subscriptions ?? []) unwatch?.()
    this.#subscriptions = undefined
    this.#wake?.()
  }

  /** Resolves when the watch ends, `timeoutMs` passes, or another wait replaces this one. */
  wait(clock: Pick<Clock, 'setTimer'>, timeoutMs: number): Promise<void> {
    this.#wake?.()
    if (this.hasEnded) return Promise.resolve()
    return new Promise((resolve) => {
      this.#wake = () => {
        timer.cancel()
        this.#wake = undefined
        resolve()
      }
      const timer = clock.setTimer(timeoutMs, this.#wake)
    })
  }
}
