import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { maxLagMs, TestLeader } from '../testing/leader.ts'

const batchBytes = 1e6
const stepMs = 50

/** Leader 1 has admitted one batch, which takes its links longer than the lag time. */
function startTransfer() {
  const test = new TestLeader()
  const { leader, links } = test
  const followers = [test.follow(2, 0n), test.follow(3, 0n)]
  leader.backlog.reserve(batchBytes, 0).settle(1n)
  test.write(1n)
  leader.observeFollowers(0)
  /** Runs with the bytes per millisecond of the links to 2 and 3. Returns the proposed ISR. */
  const run = (ms: number, ...speeds: number[]) => {
    for (const endMs = test.nowMs + ms; test.nowMs < endMs;) {
      const sentMs = test.nowMs
      test.nowMs += stepMs
      for (const [index, speed] of speeds.entries())
        if (speed > 0) links.to(2 + index).onReceipt(speed * stepMs, sentMs, test.nowMs)
      if (test.nowMs % (maxLagMs / 2) === 0) leader.tick(test.nowMs)
    }
    return test.propose()?.members
  }
  return { test, leader, links, followers, run }
}

it('one verdict decides whether producers wait for a link, and whether its follower stays', async () => {
  const ratios = fc.oneof(fc.integer({ min: 1, max: 7 }), fc.integer({ min: 9, max: 1_000 }))
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 500 }), ratios, (speed, ratio) => {
      const { test, leader, links, run } = startTransfer()
      const isr = run(4 * maxLagMs, speed * ratio, speed)
      expect({
        verdict: leader.backlog.verdictOn(3, test.nowMs),
        isPacing: leader.backlog.pacingLinks(test.nowMs).includes(links.to(3)),
        isr,
      }).toEqual(
        ratio < 8
          ? { verdict: 'healthy', isPacing: true, isr: undefined }
          : { verdict: 'slow', isPacing: false, isr: [1, 2] },
      )
    }),
  )
})

it('a silent link loses its follower after the lag time', () => {
  const { test, leader, run } = startTransfer()
  expect(run(maxLagMs, 1_000, 0)).toBeUndefined()
  expect(leader.backlog.verdictOn(3, test.nowMs)).toBe('silent')
  expect(run(maxLagMs / 2, 1_000, 0)).toEqual([1, 2])
})

it('producers wait for all links if none is healthy', () => {
  const { test, leader, run } = startTransfer()
  run(1_000, 0, 0)
  expect(leader.backlog.pacingLinks(test.nowMs)).toHaveLength(2)
})

it('a follower that has its batch and does not acknowledge it lags, even on a healthy link', () => {
  const { followers, run } = startTransfer()
  followers[1]!.sentOffset = 1n
  expect(run(1.5 * maxLagMs, 1_000, 1_000)).toEqual([1, 2])
})

it('no verdict keeps a follower for more than 25 s', () => {
  const { test, followers, run } = startTransfer()
  run(maxLagMs, 1_000, 1_000)
  test.acknowledge(followers[0]!, 1n)
  expect(run(25_000 - maxLagMs, 0, 1_000)).toBeUndefined()
  expect(run(maxLagMs / 2, 0, 1_000)).toEqual([1, 2])
})

describe.each([
  ['whose stream has closed', (test: TestLeader) => test.leader.markDisconnected(3, test.nowMs)],
  [
    'that has failed a probe',
    (test: TestLeader) => {
      test.unreachable.add(3)
      test.leader.brokersChanged(test.nowMs)
    },
  ],
])('a link %s', (_, breakLink) => {
  it.each([
    { isPaced: true, lateLink: 2, isr: undefined },
    { isPaced: true, lateLink: 3, isr: [1, 2] },
    { isPaced: false, lateLink: 2, isr: [1, 2] },
  ])('is silent at once, unless load makes its peer stall: %j', ({ isPaced, lateLink, isr }) => {
    const { test, links, run } = startTransfer()
    run(100, 1_000, 1_000)
    if (isPaced) links.lastPacedMs = test.nowMs
    for (let count = 0; count < 2; count++) {
      test.nowMs += 400
      links.to(lateLink).onReceipt(1_000, 0, test.nowMs)
    }
    breakLink(test)
    expect(test.propose()?.members).toEqual(isr)
  })
})
