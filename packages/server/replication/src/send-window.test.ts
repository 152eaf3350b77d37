import fc from 'fast-check'
import { expect, it } from 'vitest'
import { SendWindow } from './send-window.ts'

/** A sender that always has records, behind a bottleneck with an unbounded queue. */
class Sender {
  readonly #window = new SendWindow()
  readonly #receiptTimes: number[] = []
  #nowMs = 0
  #idleAtMs = 0

  /** Returns the used part of the bandwidth, and the mean wait of a frame in the queue. */
  run({ bytesPerMs, roundTripMs }: { bytesPerMs: number; roundTripMs: number }, ms: number) {
    const window = this.#window
    const totals = { bytes: 0, frames: 0, queuedMs: 0 }
    const send = (bytes: number) => {
      const startMs = Math.max(this.#idleAtMs, this.#nowMs)
      this.#idleAtMs = startMs + bytes / bytesPerMs
      this.#receiptTimes.push(this.#idleAtMs + roundTripMs)
      totals.bytes += bytes
      totals.frames++
      totals.queuedMs += startMs - this.#nowMs
    }
    for (const endMs = this.#nowMs + ms; this.#nowMs < endMs; window.onReceipt(this.#nowMs)) {
      while (window.hasRoom(this.#nowMs)) {
        if (window.startMeasurement(this.#nowMs)) send(0)
        send(window.fragmentBytes)
        window.onSent(window.fragmentBytes, true, this.#nowMs)
      }
      this.#nowMs = Math.max(this.#nowMs, this.#receiptTimes.shift() as number)
    }
    return { used: totals.bytes / bytesPerMs / ms, queuedMs: totals.queuedMs / totals.frames }
  }
}

const links = fc.record({
  bytesPerMs: fc.constantFrom(1_250, 5_000, 12_500, 50_000, 100_000),
  roundTripMs: fc.integer({ min: 0, max: 100 }),
})

it('fills a link with a short queue, also after its bandwidth and round trip change', () => {
  fc.assert(
    fc.property(links, links, (before, link) => {
      const sender = new Sender()
      sender.run(before, 5_000)
      sender.run(link, 30_000)
      const { used, queuedMs } = sender.run(link, 10_000)
      expect(used).toBeGreaterThan(0.9)
      expect(queuedMs).toBeLessThan(55)
    }),
  )
})

it('does not grow while the sender has too few records to fill it', () => {
  const window = new SendWindow()
  const { fragmentBytes } = window
  for (let nowMs = 0; nowMs < 100; nowMs++) {
    window.onSent(fragmentBytes, false, nowMs)
    window.onReceipt(nowMs + 1)
  }
  expect(window.fragmentBytes).toBe(fragmentBytes)
})
