import { silentLogger } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { describe, expect, it } from 'vitest'
import { topicIdOf } from '../processor/output-progress.ts'
import type { UpstreamApplication } from '../processor/ports.ts'
import type { SourceTiming } from '../topology/source-plan.ts'
import { Upstream } from './upstream.ts'

const start = { requestedAt: 0, wallClockTime: 0 }
const field = (values: string, topic = 'out') => `naru1 5 out.${topicIdOf(topic)}=${values}`

/** The reader of `out`. By default, one application copies `in` to `moved`, and that to `out`. */
function readerOf(source: Partial<SourceTiming> = {}) {
  const ends = { in: 10n, moved: 0n, out: 0n }
  const writers: Record<string, UpstreamApplication[]> = {
    out: [{ applicationId: 'app', inputTopics: ['in'] }],
  }
  const metadata: Record<string, string[]> = {}
  const requests: string[] = []
  const upstream = new Upstream(
    {
      async committed(id) {
        requests.push(id)
        const offsets = [ends.moved, ends.out].map((offset, index) => {
          return { topic: index === 0 ? 'in' : 'moved', partition: 0, offset, metadata: '' }
        })
        const published = (metadata[id] ?? []).map((text, partition) => {
          return { topic: 'other', partition, offset: 0n, metadata: text }
        })
        return [...offsets, ...published]
      },
      repartitionTopics: async () => ['moved'],
      async ends(topic) {
        requests.push(topic)
        return new Map([[0, ends[topic as 'in'] ?? 0n]])
      },
    },
    new Map([['out', { hasExtractor: false, delayMs: 0, ...source } as SourceTiming]]),
    {
      clock: new SimulatedClock(),
      logger: silentLogger,
      upstream: (topic) => writers[topic] ?? [],
    },
  )
  async function progressAt(...published: string[]) {
    metadata['app'] = published
    await upstream.poll()
    return upstream.writers.get('out')
  }
  return { upstream, ends, writers, metadata, requests, progressAt }
}

describe('the time of a topic', () => {
  it('is that of the slowest task of its writer', async () => {
    const progress = await readerOf().progressAt(field('0,2,70,0,90,'), field('1,2,50,0,50,'))
    expect(progress).toMatchObject({ time: 50, isAdoptable: true, latestTime: 90 })
  })

  it.each([
    ['a task has not committed', [field('0,2,70,0,70,')]],
    ['the writer has the metadata of an older version', ['naru1 70 held=70']],
    ['the writer has published only for another topic', [field('0,1,70,0,70,', 'x')]],
    ['a task is from before partitions were added', [field('0,1,-1,0,-1,'), field('1,2,9,0,9,')]],
  ])('does not advance while %s', async (_, published) => {
    expect((await readerOf().progressAt(...published))?.time).toBe(-1)
  })

  it('ignores what an input that is no longer read has kept', async () => {
    const stale = [field('0,1,10,0,10,'), field('0,2,20,0,20,'), field('1,2,20,0,20,')]
    expect((await readerOf().progressAt(...stale, field('0,1,70,0,70,')))?.time).toBe(70)
  })

  it.each([
    [0, 40],
    [30, 70],
    [99, 70],
  ])('counts a delay of 30 once if the reader declares %i', async (delayMs, time) => {
    const progress = await readerOf({ delayMs }).progressAt(field('0,1,70,30,70,'))
    expect(progress).toMatchObject({ time, heldTime: time })
  })

  it('is not adopted by a reader that extracts other timestamps', async () => {
    const progress = await readerOf({ hasExtractor: true }).progressAt(field('0,1,70,0,70,'))
    expect(progress).toMatchObject({ time: Infinity, isAdoptable: false })
  })

  it('is held back by a writer that is added, until that is removed', async () => {
    const { writers, metadata, progressAt } = readerOf()
    const progress = () => progressAt(field('0,1,70,0,70,'))
    writers['out']?.push({ applicationId: 'new', inputTopics: ['z'] })
    expect(await progress()).toMatchObject({ time: -1, heldTime: -1, slowestTopic: 'z' })
    metadata['new'] = [field('0,1,20,0,20,')]
    expect((await progress())?.time).toBe(20)
    writers['out']?.pop()
    expect((await progress())?.time).toBe(70)
  })

  it('is not adopted from a writer that is removed during a poll', async () => {
    const { upstream, writers } = readerOf()
    const polled = upstream.poll()
    writers['out'] = []
    await polled
    expect(upstream.writers.get('out')?.isAdoptable).toBe(false)
  })

  it('costs one request for each poll, whatever is further upstream', async () => {
    const { upstream, writers, requests } = readerOf()
    writers['in'] = [{ applicationId: 'first', inputTopics: ['source'] }]
    expect([await upstream.poll(), await upstream.poll()]).toEqual([true, false])
    expect(requests).toEqual(['app', 'app'])
  })
})

describe('a lookup', () => {
  it('waits for the present input of an application that never catches up', async () => {
    const { upstream, ends } = readerOf()
    upstream.beginLookups(start)
    for (await upstream.poll(); upstream.lookups.get('out')?.isPending; await upstream.poll()) {
      if (ends.out < ends.moved) ends.out++
      ends.moved += 2n
      ends.in += 3n
    }
    expect(ends.out).toBeGreaterThanOrEqual(10n)
    expect(ends.moved).toBeLessThan(ends.in)
  })

  it('stops waiting for an application that is removed', async () => {
    const { upstream, writers } = readerOf()
    writers['out']?.push({ applicationId: 'other', inputTopics: [] })
    upstream.beginLookups(start)
    await upstream.poll()
    expect(upstream.lookups.get('out')?.isPending).toBe(true)
    writers['out']?.shift()
    await upstream.poll()
    expect(upstream.lookups.get('out')?.isPending).toBe(false)
  })

  it('finds the results that are delayed before a writer without a watermark', async () => {
    const { upstream, ends, writers, metadata } = readerOf()
    Object.assign(ends, { moved: 10n, out: 10n })
    writers['in'] = [{ applicationId: 'first', inputTopics: ['source'] }]
    metadata['first'] = [field('0,1,50,8,50,', 'in')]
    metadata['app'] = [field('0,1,,0,99,')]
    upstream.beginLookups(start)
    await upstream.poll()
    expect(upstream.lookups.get('out')?.writers).toMatchObject({ heldTime: 42, isAdoptable: false })
  })
})
