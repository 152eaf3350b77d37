import { FileSystemError } from '@naru/base'
import type { TimelineItem, TimelinePage } from '@naru/consensus'
import { systemClock } from '@naru/platform'
import { expect, it } from 'vitest'
import { type EventsPage, EventWatches, type EventWatchesOptions } from './event-watches.ts'

type Metadata = EventWatchesOptions['metadata']
type Timeline = NonNullable<Metadata['timeline']>

const gap = (index: bigint): TimelineItem => {
  return { kind: 'gap', fromIndex: index, index, reason: 'observer' }
}

/** A timeline that returns `pages` in order, then blocks until aborted. */
function timelineOf(...pages: (TimelinePage | Error)[]): Timeline {
  const timeline: Pick<Timeline, 'version' | 'flush' | 'events' | 'changed'> = {
    version: 0,
    flush: async () => {},
    events: async ({ from }) => {
      const page = pages.shift() ?? { items: [], next: from, isEnd: true }
      if (page instanceof Error) throw page
      return page
    },
    changed: (_, signal) =>
      new Promise((resolve) => {
        if (pages.length > 0 || signal.aborted) resolve()
        signal.addEventListener('abort', () => resolve())
      }),
  }
  return timeline as Timeline
}

function watches(metadata: Partial<Metadata>): EventWatches {
  const merged = { timeline: undefined, voterIds: [3, 1, 2], ...metadata }
  return new EventWatches({ nodeId: 4, metadata: merged, clock: systemClock })
}

const request = { fromIndex: 0n, maxAgeMs: Number.POSITIVE_INFINITY, follow: true }
const page = (index: bigint, isEnd: boolean): TimelinePage => {
  return { items: [gap(index)], next: { index: index + 1n }, isEnd }
}

it('reads to the end, or follows until aborted', async () => {
  const abort = new AbortController()
  const events = watches({ timeline: timelineOf(page(1n, false), page(2n, true), page(3n, true)) })
  const received: EventsPage[] = []
  for await (const result of events.watch(request, abort.signal)) {
    received.push(result as EventsPage)
    if (received.length === 3) abort.abort()
  }
  expect(received.map(({ nextIndex }) => nextIndex)).toEqual([2n, 3n, 4n])
  const once = watches({ timeline: timelineOf(page(1n, false), page(2n, true), page(3n, true)) })
  const all = await Array.fromAsync(
    once.watch({ ...request, follow: false }, new AbortController().signal),
  )
  expect(all).toHaveLength(2)
})

it('redirects to the voters when this broker stops being a voter', async () => {
  const abort = new AbortController()
  const metadata = { timeline: timelineOf(page(1n, false)), voterIds: [3, 1, 2] }
  const events = new EventWatches({ nodeId: 4, metadata, clock: systemClock })
  const stream = events.watch(request, abort.signal)
  expect((await stream.next()).value).toMatchObject({ nextIndex: 2n })
  Object.assign(metadata, { timeline: undefined })
  expect((await stream.next()).value).toMatchObject({
    name: 'NOT_CONTROLLER',
    message: 'Broker 4 is not a quorum voter and stores no events; use one of brokers 1, 2, 3',
  })
  expect((await stream.next()).done).toBe(true)
})

it('returns KAFKA_STORAGE_ERROR when the timeline file is unreadable', async () => {
  const failing = timelineOf(new FileSystemError('EIO', 'open', '/timeline/events-1'))
  const { value } = await watches({ timeline: failing })
    .watch(request, new AbortController().signal)
    .next()
  expect(value).toMatchObject({
    name: 'KAFKA_STORAGE_ERROR',
    message: 'Cannot open /timeline/events-1: EIO',
  })
})

it('limits concurrent watchers and frees the slot of a closed one', async () => {
  const abort = new AbortController()
  const pages = Array.from({ length: 70 }, (_, index) => page(BigInt(index + 1), false))
  const events = watches({ timeline: timelineOf(...pages) })
  const streams = Array.from({ length: 64 }, () => events.watch(request, abort.signal))
  for (const stream of streams) await stream.next()
  const next = async () => (await events.watch(request, abort.signal).next()).value
  expect(await next()).toMatchObject({ name: 'THROTTLING_QUOTA_EXCEEDED' })
  await streams[0]?.return()
  expect(await next()).toMatchObject({ nextIndex: 66n })
})
