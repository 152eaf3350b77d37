import type { MirrorStatus } from '@naru/mirror'

/**
 * Tracks whether mirrors have copied what their sources had when the wait began. Under traffic, the
 * lag of all partitions is hardly ever 0 at the same time.
 */
export class CatchUp {
  /** The first known end of each source partition. */
  readonly #goals = new Map<string, number>()

  /** The number of offsets that are still to be copied, or null if that is not known yet. */
  remaining(mirrors: readonly MirrorStatus[]): number | null {
    let remaining = 0
    for (const { id, topics } of mirrors) {
      for (const { topic, state, partitions } of topics) {
        if (state !== 'mirroring') continue
        for (const { partition, position, sourceEnd } of partitions) {
          if (position === null || sourceEnd === null) continue
          const key = `${id}/${topic}/${partition}`
          // The end moves back if the topic is recreated.
          const goal = Math.min(this.#goals.get(key) ?? sourceEnd, sourceEnd)
          this.#goals.set(key, goal)
          remaining += Math.max(0, goal - position)
        }
      }
    }
    return mirrors.some(({ lag }) => lag === null) ? null : remaining
  }
}
