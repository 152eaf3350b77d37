import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { SendWindow } from './send-window.ts'

type Link = Record<'bytesPerMs' | 'forwardMs' | 'backMs', number>

/** Wraps around during a test. */
const followerClockMs = 2 ** 31 - 40_000

/** A sender that always has records, behind a bottleneck with an unbounded queue. */
class Sender {
  readonly #window = new SendWindow()
  readonly #receipts: { arrivalMs: number; returnMs: number }[] = []
  #nowMs = 0
  #idleAtMs = 0

  /** Returns the used part of the bandwidth, the mean wait in the queue, and the longest burst. */
  run({ bytesPerMs, forwardMs, backMs }: Link, ms: number) {
    const window = this.#window
    const totals = { bytes: 0, frames: 0, queuedMs: 0 }
    const bytesByTime = new Map<number, number>()
    const send = (bytes: number) => {
      const startMs = Math.max(this.#idleAtMs, this.#nowMs)
      this.#idleAtMs = startMs + bytes / bytesPerMs
      const arrivalMs = (followerClockMs + this.#idleAtMs + forwardMs) | 0
      this.#receipts.push({ arrivalMs, returnMs: this.#idleAtMs + forwardMs + backMs })
      totals.bytes += bytes
      bytesByTime.set(this.#nowMs, (bytesByTime.get(this.#nowMs) ?? 0) + bytes)
      totals.frames++
      totals.queuedMs += startMs - this.#nowMs
    }
    for (const endMs = this.#nowMs + ms; this.#nowMs < endMs;) {
      while (window.hasRoom(this.#nowMs) && window.pauseMs(this.#nowMs) === 0) {
        if (window.startMeasurement(this.#nowMs)) send(0)
        send(window.fragmentBytes)
        window.onSent(window.fragmentBytes, true, this.#nowMs)
      }
      const resumeMs = this.#nowMs + window.pauseMs(this.#nowMs)
      const nextReceiptMs = this.#receipts[0]?.returnMs ?? Number.POSITIVE_INFINITY
      if (resumeMs > this.#nowMs && resumeMs < nextReceiptMs) {
        this.#nowMs = resumeMs
        continue
      }
      const { arrivalMs, returnMs } = this.#receipts.shift()!
      this.#nowMs = Math.max(this.#nowMs, returnMs)
      window.onReceipt(arrivalMs, this.#nowMs)
    }
    return {
      used: totals.bytes / bytesPerMs / ms,
      queuedMs: totals.queuedMs / totals.frames,
      burstMs: Math.max(...bytesByTime.values()) / bytesPerMs,
    }
  }
}

const links = fc.record({
  bytesPerMs: fc.constantFrom(1_250, 5_000, 12_500, 50_000, 100_000),
  forwardMs: fc.integer({ min: 0, max: 50 }),
  backMs: fc.integer({ min: 0, max: 50 }),
})

it('fills a link with a short queue, also after its bandwidth and round trip change', async () => {
  await fc.assert(
    fc.property(links, links, (before, link) => {
      const sender = new Sender()
      sender.run(before, 5_000)
      sender.run(link, 30_000)
      const { used, queuedMs } = sender.run(link, 10_000)
      expect(used).toBeGreaterThan(0.85)
      expect(queuedMs).toBeLessThan(55 + link.forwardMs + link.backMs)
    }),
  )
})

it.each([
  ['consumers take most of the bandwidth', { bytesPerMs: 150, forwardMs: 50, backMs: 1 }],
  ['the follower becomes far slower', { bytesPerMs: 200, forwardMs: 1, backMs: 1 }],
])('shortens the queue as soon as it has drained, after %s', (_, link) => {
  const sender = new Sender()
  sender.run({ bytesPerMs: 25_000, forwardMs: 1, backMs: 1 }, 1_000)
  sender.run(link, 6_000)
  expect(sender.run(link, 3_000).queuedMs).toBeLessThan(200)
})

it('sends no burst that would overflow a queue of half the round trip', () => {
  const link = { bytesPerMs: 12_500, forwardMs: 50, backMs: 50 }
  const { used, burstMs } = new Sender().run(link, 30_000)
  expect(used).toBeGreaterThan(0.9)
  expect(burstMs).toBeLessThan(50)
})

it('keeps a link busy while the way back is congested', () => {
  const sender = new Sender()
  const link = { bytesPerMs: 12_500, forwardMs: 1, backMs: 1 }
  sender.run(link, 300)
  expect(sender.run({ ...link, backMs: 50 }, 600).used).toBeGreaterThan(0.8)
})

it('asks for few receipts on a fast link that small frames do not fill', () => {
  const window = new SendWindow()
  let receipts = 0
  for (let nowMs = 0; nowMs < 1_000; nowMs++) {
    window.onSent(16_000, false, nowMs)
    if (window.onReceipt(nowMs, nowMs + 1) !== undefined) receipts++
  }
  expect(receipts).toBeLessThan(30)
})

it('does not grow while the sender has too few records to fill it', () => {
  const window = new SendWindow()
  const { fragmentBytes } = window
  for (let nowMs = 0; nowMs < 10_000; nowMs += 100) {
    window.onSent(fragmentBytes, false, nowMs)
    window.onReceipt(nowMs, nowMs + 1)
  }
  expect(window.fragmentBytes).toBe(fragmentBytes)
})
