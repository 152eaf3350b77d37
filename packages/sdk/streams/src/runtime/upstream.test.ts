import { silentLogger } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { expect, it } from 'vitest'
import { Upstream } from './upstream.ts'

/** One application, which copies `in` to `moved`, and that to `out`. */
class Pipeline {
  readonly clock = new SimulatedClock()
  readonly ends = { in: 10n, moved: 0n, out: 0n }
  applications = [{ applicationId: 'app', inputTopics: ['in'] }]
  metadata = ''
  readonly #upstream = new Upstream(
    {
      committed: async () =>
        [this.ends.moved, this.ends.out].map((offset, index) => {
          const topic = index === 0 ? 'in' : 'moved'
          return { topic, partition: 0, offset, leaderEpoch: -1, metadata: this.metadata }
        }),
      repartitionTopics: async () => ['moved'],
      ends: async (topic) => new Map([[0, this.ends[topic as 'in']]]),
    },
    () => this.applications,
    { clock: this.clock, logger: silentLogger },
  )

  /** Calls `act` each second until the application counts as drained. */
  async drain(act: () => void): Promise<number | undefined> {
    const repeat = () => {
      act()
      this.clock.setTimer(1000, repeat)
    }
    this.clock.setTimer(1000, repeat)
    return (await this.clock.drive(this.#upstream.drain(new AbortController().signal))).heldTime
  }
}

it('waits for the present input of an application that never catches up', async () => {
  const pipeline = new Pipeline()
  const { ends } = pipeline
  await pipeline.drain(() => {
    if (ends.out < ends.moved) ends.out++
    ends.moved += 2n
    ends.in += 3n
  })
  expect(ends.out).toBeGreaterThanOrEqual(10n)
  expect(ends.moved).toBeLessThan(ends.in)
})

it('stops waiting for an application that is removed', async () => {
  const pipeline = new Pipeline()
  expect(await pipeline.drain(() => pipeline.applications.pop())).toBe(Infinity)
})

it('returns the time at which an application holds results', async () => {
  const pipeline = new Pipeline()
  Object.assign(pipeline.ends, { moved: 10n, out: 10n })
  pipeline.metadata = 'naru1 50 held=42'
  expect(await pipeline.drain(() => {})).toBe(42)
})
