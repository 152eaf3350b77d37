import { expect, it } from 'vitest'
import { FeedLimits } from './feed-limits.ts'
import type { FollowerFeed } from './follower-feed.ts'
import { Throttle } from './throttle.ts'

const rate = 1_000
const frameBytes = 1 << 20

class Harness {
  readonly ready: FollowerFeed[] = []
  #nowMs = 0
  readonly #timers = new Map<object, { readonly atMs: number; readonly run: () => void }>()
  readonly throttle = new Throttle({
    now: () => 0,
    monotonic: () => this.#nowMs,
    setImmediate: (run) => run(),
    setTimer: (delayMs, run) => {
      const timer = { cancel: () => void this.#timers.delete(timer) }
      this.#timers.set(timer, { atMs: this.#nowMs + delayMs, run })
      return timer
    },
  })
  /** Two streams that share the throttle. */
  readonly limits = [1, 2].map(() => new FeedLimits(this.throttle, (feed) => this.ready.push(feed)))

  constructor() {
    this.throttle.setRate(rate)
  }

  get timers(): number {
    return this.#timers.size
  }

  advance(ms: number): void {
    this.#nowMs += ms
    for (const [timer, { atMs, run }] of [...this.#timers]) {
      if (atMs <= this.#nowMs && this.#timers.delete(timer)) run()
    }
  }
}

function feedOf(
  id: number,
  state: { isReading?: boolean; isAwaited?: boolean } = {},
): FollowerFeed {
  const leaderReplica = { isThrottled: true }
  const feed = {
    id,
    leaderReplica,
    progress: {},
    hasMore: true,
    isReading: false,
    isAwaited: false,
    ...state,
  }
  return feed as unknown as FollowerFeed
}

it('grants quota to the feeds of all streams in FIFO order', () => {
  const harness = new Harness()
  const [one, other] = harness.limits as [FeedLimits, FeedLimits]
  const [a, b, c] = [feedOf(1), feedOf(2), feedOf(3)]
  expect(one.allowedBytes(a, frameBytes)).toBe(rate)
  one.onSent(a, rate)
  expect(other.allowedBytes(b, frameBytes)).toBe(0)
  expect(one.allowedBytes(a, frameBytes)).toBe(0)
  expect(one.allowedBytes(c, frameBytes)).toBe(0)
  harness.advance(100)
  expect(harness.ready).toEqual([b])
  expect(other.allowedBytes(b, frameBytes)).toBe(100)
  other.onSent(b, 100)
  expect(other.allowedBytes(b, frameBytes)).toBe(0)
  harness.advance(100)
  harness.advance(100)
  expect(harness.ready).toEqual([b, a, c])
})

it('holds a grant during a disk read and refunds the unused part', () => {
  const harness = new Harness()
  const [limits] = harness.limits as [FeedLimits]
  const reading = feedOf(1, { isReading: true })
  const idle = feedOf(2)
  expect(limits.allowedBytes(reading, frameBytes)).toBe(rate)
  limits.onSent(reading, 0)
  expect(limits.allowedBytes(idle, frameBytes)).toBe(0)
  expect(limits.allowedBytes(reading, frameBytes)).toBe(rate)
  limits.onSent(reading, 400)
  expect(harness.ready).toEqual([idle])
  expect(limits.allowedBytes(idle, frameBytes)).toBe(600)
  limits.onSent(idle, 0)
  expect(limits.allowedBytes(reading, frameBytes)).toBe(600)
})

it.each<[string, (limits: FeedLimits, feed: FollowerFeed) => void]>([
  ['its subscription ends', (limits, feed) => limits.drop(feed.id, feed)],
  [
    'the high watermark depends on it',
    (limits, feed) => {
      Object.assign(feed, { isAwaited: true })
      expect(limits.allowedBytes(feed, frameBytes)).toBe(frameBytes)
    },
  ],
  [
    'its replica is no longer throttled',
    (limits, feed) => {
      feed.leaderReplica.isThrottled = false
      expect(limits.allowedBytes(feed, frameBytes)).toBe(frameBytes)
    },
  ],
  [
    'its follower has no credit',
    (limits, feed) => {
      limits.setCredit(feed.id, 0)
      expect(limits.allowedBytes(feed, frameBytes)).toBe(0)
    },
  ],
])('a feed releases its grant and queue position when %s', (_, leave) => {
  const harness = new Harness()
  const [limits] = harness.limits as [FeedLimits]
  const [active, waiting, last] = [feedOf(1, { isReading: true }), feedOf(2), feedOf(3)]
  expect(limits.allowedBytes(active, frameBytes)).toBe(rate)
  expect(limits.allowedBytes(waiting, frameBytes)).toBe(0)
  expect(limits.allowedBytes(last, frameBytes)).toBe(0)
  leave(limits, waiting)
  leave(limits, active)
  expect(harness.ready).toEqual([last])
  expect(limits.allowedBytes(last, frameBytes)).toBe(rate)
})

it("sends up to the follower's credit, then waits for more", () => {
  const harness = new Harness()
  harness.throttle.setRate(Number.POSITIVE_INFINITY)
  const [limits] = harness.limits as [FeedLimits]
  const feed = feedOf(1)
  feed.leaderReplica.isThrottled = false
  limits.setCredit(feed.id, 500)
  expect(limits.allowedBytes(feed, frameBytes)).toBe(500)
  limits.onSent(feed, 400)
  expect(limits.allowedBytes(feed, frameBytes)).toBe(100)
  limits.onSent(feed, 200)
  expect(limits.allowedBytes(feed, frameBytes)).toBe(0)
  limits.setCredit(feed.id, -1)
  expect(limits.allowedBytes(feed, frameBytes)).toBe(frameBytes)
})

it.each([
  [100_000, 100_000],
  [5e6, 1 << 20],
  [50e6, 5e6],
  [1e12, 16 << 20],
  [Number.POSITIVE_INFINITY, 16 << 20],
])('at %d bytes per second, a single grant is %d bytes', (bytesPerSecond, bytes) => {
  const harness = new Harness()
  harness.throttle.setRate(bytesPerSecond)
  harness.advance(1_000)
  const [limits] = harness.limits as [FeedLimits]
  expect(limits.allowedBytes(feedOf(1), 1 << 30)).toBe(bytes)
})

it('sets a timer only while a feed is waiting', () => {
  const harness = new Harness()
  const [limits] = harness.limits as [FeedLimits]
  const feed = feedOf(1)
  limits.onSent(feed, limits.allowedBytes(feed, frameBytes))
  expect(harness.timers).toBe(0)
  expect(limits.allowedBytes(feed, frameBytes)).toBe(0)
  expect(harness.timers).toBe(1)
  harness.advance(100)
  expect(harness.timers).toBe(0)
})

it('marks a feed as throttled while the leader or the follower limits it', () => {
  const [limits] = new Harness().limits as [FeedLimits]
  const feed = feedOf(1)
  const isThrottled = () => {
    limits.allowedBytes(feed, frameBytes)
    return feed.progress.isThrottled
  }
  expect(isThrottled()).toBe(true)
  feed.leaderReplica.isThrottled = false
  expect(isThrottled()).toBe(false)
  limits.setCredit(feed.id, rate)
  expect(isThrottled()).toBe(true)
})
