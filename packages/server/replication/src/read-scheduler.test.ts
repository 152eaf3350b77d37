import { expect, it } from 'vitest'
import type { FollowerFeed } from './follower-feed.ts'
import { ReadScheduler } from './read-scheduler.ts'

interface State {
  mustRead: boolean
  hasOutstandingRead: boolean
}

function setup(max: number) {
  const called: FollowerFeed[] = []
  /** The duration of each pause, in milliseconds. */
  const timers: number[] = []
  const due: (() => void)[] = []
  const clock = {
    now: () => 0,
    monotonic: () => 0,
    setImmediate: (run: () => void) => run(),
    setTimer: (ms: number, run: () => void) => {
      timers.push(ms)
      due.push(run)
      return { cancel() {} }
    },
  }
  const wait = () => {
    for (const run of due.splice(0)) run()
  }
  return {
    called,
    timers,
    wait,
    scheduler: new ReadScheduler(max, clock, (feed) => called.push(feed)),
  }
}

/** The feed of a lagging follower. */
function feed(): FollowerFeed & State {
  return { mustRead: true, distance: 0, hasOutstandingRead: false } as State as FollowerFeed & State
}

function startRead(scheduler: ReadScheduler, target: FollowerFeed & State): boolean {
  if (!scheduler.tryAcquire(target)) return false
  target.hasOutstandingRead = true
  scheduler.maybeRelease(target, 0)
  return true
}

function finishRead(scheduler: ReadScheduler, target: FollowerFeed & State, bytes = 1_000): void {
  target.hasOutstandingRead = false
  scheduler.maybeRelease(target, bytes)
}

it('limits concurrent reads and queues the rest in FIFO order', () => {
  const { scheduler, called } = setup(2)
  const [a, b, c, d] = [feed(), feed(), feed(), feed()]
  expect([a, b, c, d].map((target) => startRead(scheduler, target))).toEqual([
    true,
    true,
    false,
    false,
  ])
  expect(startRead(scheduler, a)).toBe(true)
  finishRead(scheduler, b)
  expect(called).toEqual([c])
  expect(startRead(scheduler, c)).toBe(true)
  finishRead(scheduler, a)
  expect(called).toEqual([c, d])
})

it('does not delay a feed that is served from memory', () => {
  const { scheduler } = setup(1)
  startRead(scheduler, feed())
  const cached = feed()
  cached.mustRead = false
  expect(scheduler.tryAcquire(cached)).toBe(true)
})

it("passes a closed subscription's slot to the next feed", () => {
  const { scheduler, called } = setup(1)
  const [a, b, c] = [feed(), feed(), feed()]
  for (const target of [a, b, c]) startRead(scheduler, target)
  scheduler.drop(b)
  scheduler.drop(a)
  expect(called).toEqual([c])
})

it('pauses for 1 ms per 512 KiB, then resumes at full concurrency', () => {
  const { scheduler, called, timers, wait } = setup(2)
  const [a, b, c, d] = [feed(), feed(), feed(), feed()]
  for (const target of [a, b, c, d]) startRead(scheduler, target)
  finishRead(scheduler, a, 300_000)
  expect(called.splice(0)).toEqual([c])
  startRead(scheduler, c)
  finishRead(scheduler, b, 600_000)
  expect(timers).toEqual([2])
  // This read was already in flight.
  finishRead(scheduler, c, 600_000)
  expect([called, startRead(scheduler, d), startRead(scheduler, a)]).toEqual([[], false, false])
  wait()
  expect([called, timers]).toEqual([[], [2, 2]])
  wait()
  expect(called).toEqual([d, a])
  expect([startRead(scheduler, d), startRead(scheduler, a)]).toEqual([true, true])
})

it('releases the slot of a feed that reads nothing or is closed first', () => {
  const { scheduler, called, wait } = setup(1)
  const [a, throttled, closed, d] = [feed(), feed(), feed(), feed()]
  startRead(scheduler, a)
  for (const target of [throttled, closed, d]) startRead(scheduler, target)
  finishRead(scheduler, a, 1_000_000)
  wait()
  expect(called).toEqual([throttled])
  expect(scheduler.tryAcquire(throttled)).toBe(true)
  scheduler.maybeRelease(throttled, 0)
  expect(called).toEqual([throttled, closed])
  scheduler.drop(closed)
  expect(called).toEqual([throttled, closed, d])
})
