/**
 * Periodically lists the object store, to find unneeded and lost objects. Listing each partition
 * separately would cost a request per partition, so one listing covers all that this broker leads.
 * Each of these *targets* then reviews its own part (listing-review.ts).
 */
import { mapConcurrently } from '@naru/async'
import { type ListedObject, sleep } from '@naru/base'
import type { Root } from '@naru/remote-log'
import type { ClusterPorts } from '../ports.ts'
import { TaskStatus } from '../task-status.ts'

const maxConcurrentReviews = 8
const maxBackoffMs = 5_000
/** The first sweep comes early, or a broker that restarts often would never sweep. */
const firstIntervalFraction = 0.1

/** The part of one partition in one sweep. */
export interface SweepTarget {
  readonly prefix: string
  /** Gets all objects below `prefix`. Rejects only with a bug. */
  review(listing: readonly ListedObject[]): Promise<void>
}

export interface SweeperOptions
  extends Pick<ClusterPorts, 'bucket' | 'clock' | 'logger' | 'settings' | 'signal'> {
  readonly root: Root
  /** Called before the listing of each sweep begins. */
  readonly targets: () => Iterable<SweepTarget>
}

export class Sweeper {
  readonly #options: SweeperOptions
  readonly #status: TaskStatus

  constructor(options: SweeperOptions) {
    this.#options = options
    this.#status = new TaskStatus(options.logger, 'remote-sweep', { prefix: options.root })
  }

  /** Works until the signal aborts. Rejects only with a bug. */
  async run(): Promise<void> {
    const { clock, settings, signal } = this.#options
    await sleep(clock, firstIntervalFraction * settings.sweepIntervalMs, signal)
    while (!signal.aborted) {
      await this.runOnce()
      await sleep(clock, settings.sweepIntervalMs, signal)
    }
  }

  /** Each request starts within the next target, which skips the partitions of other brokers. */
  async runOnce(): Promise<void> {
    // Descending, so that the next target is the last.
    const pending = [...this.#options.targets()].sort((a, b) => (a.prefix < b.prefix ? 1 : -1))
    let listing: ListedObject[] = []
    while (pending.length > 0) {
      const page = await this.#list(listing.at(-1)?.key ?? (pending.at(-1) as SweepTarget).prefix)
      if (page === undefined) return
      const reviews: (() => Promise<void>)[] = []
      const complete = () => {
        const [target, objects] = [pending.pop() as SweepTarget, listing]
        reviews.push(() => target.review(objects))
        listing = []
      }
      for (const object of page.objects) {
        while (isBeyond(object.key, pending.at(-1))) complete()
        const next = pending.at(-1)
        if (next !== undefined && object.key.startsWith(next.prefix)) listing.push(object)
      }
      while (!page.isTruncated && pending.length > 0) complete()
      await mapConcurrently(reviews, maxConcurrentReviews, (review) => review())
    }
  }

  /** Retries until it succeeds. Resolves with undefined once the signal aborts. */
  async #list(startAfter: string) {
    const { bucket, root, clock, settings, signal } = this.#options
    while (!signal.aborted) {
      const page = bucket.store.list(root, startAfter)
      if (await this.#status.attempt(async () => void (await page), signal)) return page
      await sleep(clock, Math.min(settings.taskIntervalMs * 5, maxBackoffMs), signal)
    }
    return undefined
  }
}

function isBeyond(key: string, target: SweepTarget | undefined): boolean {
  return target !== undefined && key > target.prefix && !key.startsWith(target.prefix)
}
