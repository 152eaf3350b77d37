/** Timeline contract tests, run against each file system implementation. */
import { type Clock, type FileSystem, type Logger, silentLogger } from '@naru/base'
import type { TimelineEvent } from '@naru/metadata'
import { expect, it } from 'vitest'
import { defaultTimelineLimits, type TimelineLimits } from './event-segments.ts'
import { Timeline } from './timeline.ts'
import type { TimelineItem } from './timeline-item.ts'

export interface TimelineEnvironment {
  readonly fileSystem: FileSystem
  readonly directory: string
  readonly clock: Clock
  /** Advances the clock until the promise settles. */
  drive<T>(promise: Promise<T>): Promise<T>
}

const firstMs = 1_700_000_000_000

/** One voter's timeline across process restarts. */
export class TimelineHarness {
  readonly env: TimelineEnvironment
  readonly limits: TimelineLimits
  readonly logger: Logger
  timeline: Timeline
  isEnabled = true
  nowMs = firstMs

  constructor(
    env: TimelineEnvironment,
    limits: Partial<TimelineLimits> = {},
    logger: Logger = silentLogger,
  ) {
    this.env = env
    this.limits = { ...defaultTimelineLimits, ...limits }
    this.logger = logger
    this.timeline = this.#createTimeline()
  }

  /** Simulates a restart without closing the previous timeline. */
  async start({ isEmpty = false } = {}): Promise<void> {
    this.timeline = this.#createTimeline()
    await this.env.drive(this.timeline.open({ isEmpty }))
  }

  /** Applies entries that each create `topics` topics. */
  apply(from: number, to = from, topics = 1): void {
    for (let index = from; index <= to; index++) {
      this.timeline.apply(BigInt(index), eventsOf(index, topics, this.nowMs))
    }
  }

  /** Applies entries, flushing after each one. */
  async write(...entries: readonly [from: number, to: number] | readonly []): Promise<void> {
    const [from = 1, to = 0] = entries
    for (let index = from; index <= to; index++) {
      this.apply(index)
      await this.env.drive(this.timeline.flush())
    }

    await this.env.drive(this.timeline.flush())
  }

  async close(index: number): Promise<void> {
    await this.env.drive(this.timeline.close(BigInt(index)))
  }

  /**
   * Reads all pages from `index`. With `isIndexOnly`, each page resumes without the file cursor.
   */
  async read(index = 1, { limit = 7, sinceMs = 0, isIndexOnly = false } = {}) {
    const items: TimelineItem[] = []
    for (let from = { index: BigInt(index) }; ;) {
      const page = await this.env.drive(this.timeline.events({ from, limit, sinceMs }))
      items.push(...page.items)
      from = isIndexOnly ? { index: page.next.index } : page.next
      if (page.isEnd) return items
    }
  }

  /** Compact form: `3` for each event of entry 3, `1-2 snapshot` for a gap. */
  async summary(...args: Parameters<TimelineHarness['read']>): Promise<string[]> {
    return (await this.read(...args)).flatMap(summarize)
  }

  /** Paths of the segments, oldest first, with their sizes. */
  async files(): Promise<{ path: string; sizeBytes: number }[]> {
    const { fileSystem, directory, drive } = this.env
    if ((await drive(fileSystem.stat(directory))) === undefined) return []
    const names = await drive(fileSystem.list(directory))
    const files: { path: string; sizeBytes: number }[] = []
    for (const name of names.sort()) {
      const path = `${directory}/${name}`
      files.push({ path, sizeBytes: (await drive(fileSystem.stat(path)))?.sizeBytes ?? 0 })
    }
    return files
  }

  async newest(): Promise<{ path: string; sizeBytes: number }> {
    return (await this.files()).at(-1) ?? { path: '', sizeBytes: 0 }
  }

  /** Truncates a segment file externally. */
  async truncate(path: string, sizeBytes: number): Promise<void> {
    const { fileSystem, drive } = this.env
    const file = await drive(fileSystem.open(path, 'update'))
    await drive(file.truncate(sizeBytes))
    await drive(file.close())
  }

  async overwrite(path: string, position: number, bytes: Buffer): Promise<void> {
    const { fileSystem, drive } = this.env
    const file = await drive(fileSystem.open(path, 'update'))
    await drive(file.write([bytes], position))
    await drive(file.close())
  }

  #createTimeline(): Timeline {
    const { fileSystem, directory, clock } = this.env
    return new Timeline({
      fileSystem,
      directory,
      limits: this.limits,
      clock: {
        now: () => this.nowMs,
        monotonic: () => this.nowMs,
        setTimer: (...timer) => clock.setTimer(...timer),
        setImmediate: (callback) => clock.setImmediate(callback),
      },
      logger: this.logger,
      isEnabled: () => this.isEnabled,
      onUnexpectedError: (error) => {
        throw error
      },
    })
  }
}

function eventsOf(index: number, topics: number, timestampMs: number): TimelineEvent[] {
  return Array.from({ length: topics }, (_, position) => ({
    type: 'topicCreated',
    topic: `topic-${index}-${position}`,
    topicId: 'AAAAAAAAAAAAAAAAAAAAAQ',
    timestampMs,
    cause: 'createTopic',
  }))
}

function summarize(item: TimelineItem): string[] {
  if (item.kind === 'events') return item.events.map(() => String(item.index))
  return [`${item.fromIndex}-${item.index} ${item.reason}`]
}

export function numbers(from: number, to: number): string[] {
  return Array.from({ length: to - from + 1 }, (_, position) => String(from + position))
}

export function timelineContract(env: () => TimelineEnvironment): void {
  async function startHarness(limits: Partial<TimelineLimits> = {}): Promise<TimelineHarness> {
    const harness = new TimelineHarness(env(), limits)
    await harness.start({ isEmpty: true })
    return harness
  }

  it('creates no files before the first event', async () => {
    const harness = await startHarness()
    harness.apply(1, 3, 0)
    await harness.write()
    expect(await harness.files()).toEqual([])
    expect(await harness.summary()).toEqual([])
    await harness.close(0)
  })

  it('returns events in order, with index, timestamp and cause', async () => {
    const harness = await startHarness()
    harness.apply(2)
    harness.nowMs += 5
    harness.apply(4)
    await harness.write()
    const common = { type: 'topicCreated', cause: 'createTopic' }
    expect(await harness.read()).toMatchObject([
      { index: 2n, events: [{ ...common, topic: 'topic-2-0', timestampMs: firstMs }] },
      { index: 4n, events: [{ ...common, topic: 'topic-4-0', timestampMs: firstMs + 5 }] },
    ])
    expect(await harness.summary(1, { sinceMs: firstMs + 5 })).toEqual(['4'])
    await harness.close(4)
  })

  it('resumes reading from any index', async () => {
    const harness = await startHarness({ segmentBytes: 500 })
    await harness.write(1, 40)
    expect((await harness.files()).length).toBeGreaterThan(3)
    for (let index = 1; index <= 41; index++) {
      expect(await harness.summary(index)).toEqual(numbers(index, 40))
      expect(await harness.summary(index, { limit: 3, isIndexOnly: true })).toEqual(
        numbers(index, 40),
      )
    }
    await harness.close(40)
  })

  it('splits a large entry into items and keeps the position at its index until complete', async () => {
    const harness = await startHarness()
    harness.apply(1, 1, 3_000)
    harness.apply(2)
    await harness.write()
    const items = await harness.read()
    const topics = items.flatMap((item) => (item.kind === 'events' ? item.events : []))
    expect(topics.map((event) => ('topic' in event ? event.topic : ''))).toEqual([
      ...Array.from({ length: 3_000 }, (_, position) => `topic-1-${position}`),
      'topic-2-0',
    ])
    expect(items.map((item) => item.kind === 'events' && item.isLast)).toEqual([
      ...Array.from({ length: 11 }, () => false),
      true,
      true,
    ])
    const from = { index: 1n }
    const page = await harness.env.drive(harness.timeline.events({ from, limit: 300, sinceMs: 0 }))
    expect(page).toMatchObject({ isEnd: false, next: { index: 1n } })
    await harness.close(2)
  })

  it('resumes after a restart without duplicates', async () => {
    const harness = await startHarness()
    harness.apply(1, 10)
    await harness.write()
    await harness.start()
    harness.apply(1, 12)
    await harness.write()
    expect(await harness.summary()).toEqual(numbers(1, 12))
    await harness.close(12)
  })

  it('recovers to the last complete entry wherever the tail is truncated', async () => {
    const harness = await startHarness()
    harness.apply(1, 2)
    await harness.write()
    const { path, sizeBytes: sizeAfterTwo } = await harness.newest()
    harness.apply(3)
    await harness.close(3)
    const { sizeBytes: sizeAfterThree } = await harness.newest()
    for (let size = sizeAfterThree - 1; size >= sizeAfterTwo; size -= 9) {
      await harness.truncate(path, size)
      await harness.start()
      expect(await harness.summary()).toEqual(['1', '2'])
      harness.apply(1, 3)
      await harness.close(3)
      expect(await harness.summary()).toEqual(['1', '2', '3'])
    }
  })

  it('truncates trailing zeros and garbage', async () => {
    const harness = await startHarness()
    harness.apply(1, 5)
    await harness.close(5)
    const { path, sizeBytes } = await harness.newest()
    for (const garbage of [Buffer.alloc(900), Buffer.alloc(900, 0x7f)]) {
      await harness.overwrite(path, sizeBytes, garbage)
      await harness.start()
      expect(await harness.newest()).toEqual({ path, sizeBytes })
    }
    harness.apply(6)
    await harness.close(6)
    expect(await harness.summary()).toEqual(numbers(1, 6))
  })

  it('rewrites a partially written entry', async () => {
    const harness = await startHarness()
    harness.apply(1)
    harness.apply(2, 2, 3_000)
    await harness.write()
    const { path, sizeBytes } = await harness.newest()
    await harness.truncate(path, Math.floor(sizeBytes / 2))
    await harness.start()
    expect(await harness.summary()).toEqual(['1'])
    harness.apply(1)
    harness.apply(2, 2, 3_000)
    await harness.close(2)
    expect(await harness.summary()).toEqual(['1', ...Array.from({ length: 3_000 }, () => '2')])
  })

  it('enforces the size limit and reports a retention gap', async () => {
    const harness = await startHarness({ maxBytes: 2_000, segmentBytes: 500 })
    for (let index = 1; index <= 100; index++) {
      harness.apply(index)
      await harness.write()
      const files = await harness.files()
      expect(files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)).toBeLessThan(2_500)
    }
    const [gap, first, ...rest] = await harness.summary()
    expect(gap).toBe(`1-${Number(first) - 1} retention`)
    expect([first, ...rest]).toEqual(numbers(Number(first), 100))
    expect(rest.length).toBeGreaterThan(8)
    // No gap is reported if the requested time range is fully retained.
    expect(await harness.summary(1, { sinceMs: firstMs })).toEqual([first, ...rest])
    await harness.close(100)
  })

  it('enforces time-based retention', async () => {
    const harness = await startHarness({ maxAgeMs: 7_000 })
    for (let index = 1; index <= 30; index++) {
      harness.apply(index)
      await harness.write()
      harness.nowMs += 1_000
    }
    const [gap, ...summary] = await harness.summary()
    const first = Number(summary[0])
    expect(gap).toBe(`1-${first - 1} retention`)
    expect(summary).toEqual(numbers(first, 30))
    expect(first).toBeLessThanOrEqual(23)
    expect(first).toBeGreaterThan(19)
    await harness.close(30)
  })

  it('reports a gap for entries replaced by a snapshot', async () => {
    const harness = await startHarness()
    harness.apply(1, 2)
    harness.timeline.restored(5n)
    expect(await harness.summary()).toEqual([])
    await harness.write()
    expect(await harness.summary(3)).toEqual(['3-5 snapshot'])
    harness.apply(6)
    await harness.write()
    expect(await harness.summary()).toEqual(['1', '2', '3-5 snapshot', '6'])
    expect(await harness.summary(4)).toEqual(['4-5 snapshot', '6'])
    await harness.close(6)
  })

  it('reports no gap when a local snapshot covers only entries without events', async () => {
    const harness = await startHarness()
    harness.apply(1)
    harness.apply(2, 9, 0)
    harness.timeline.checkpoint(10n)
    await harness.write()
    await harness.start()
    harness.timeline.restored(10n)
    harness.apply(11)
    await harness.close(11)
    expect(await harness.summary()).toEqual(['1', '11'])
  })

  it('reports a gap for events not written before the log was compacted', async () => {
    const harness = await startHarness()
    harness.apply(1)
    await harness.write()
    harness.apply(2)
    // Crash before entry 2 is written.
    await harness.start()
    harness.timeline.restored(3n)
    harness.apply(4)
    await harness.close(4)
    expect(await harness.summary()).toEqual(['1', '2-3 snapshot', '4'])
  })

  it('writes only while the node is a voter', async () => {
    const harness = await startHarness()
    harness.isEnabled = false
    harness.apply(1, 4)
    await harness.close(4)
    expect(await harness.files()).toEqual([])
    harness.isEnabled = true
    harness.apply(5)
    await harness.write()
    harness.isEnabled = false
    harness.apply(6, 7)
    harness.isEnabled = true
    harness.apply(8)
    await harness.close(8)
    const summary = ['1-4 observer', '5', '6-7 observer', '8']
    expect(await harness.summary()).toEqual(summary)
    // Stored events remain readable after the node becomes an observer.
    harness.isEnabled = false
    await harness.start()
    harness.apply(1, 8)
    expect(await harness.summary()).toEqual(summary)
    harness.apply(9)
    expect(await harness.summary()).toEqual([...summary, '9-9 observer'])
  })

  it('discards the events when the metadata log is empty', async () => {
    const harness = await startHarness()
    harness.apply(1, 5)
    await harness.close(5)
    await harness.start({ isEmpty: true })
    harness.apply(1, 2)
    await harness.close(2)
    expect(await harness.summary()).toEqual(['1', '2'])
  })

  it('reports corruption as a gap and continues with the next segment', async () => {
    const harness = await startHarness({ segmentBytes: 500 })
    await harness.write(1, 30)
    const [, second, third] = await harness.files()
    await harness.overwrite(second?.path ?? '', 120, Buffer.from('broken'))
    const next = Number((third?.path ?? '').slice(-20))
    const summary = await harness.summary()
    const position = summary.findIndex((text) => text.endsWith('unreadable'))
    expect(summary[position]).toBe(`${position + 1}-${next - 1} unreadable`)
    expect(summary.toSpliced(position, 1)).toEqual([...numbers(1, position), ...numbers(next, 30)])
    // A truncated segment is detected too.
    await harness.truncate(second?.path ?? '', 0)
    expect((await harness.summary()).some((text) => text.endsWith(`-${next - 1} unreadable`))).toBe(
      true,
    )
    await harness.close(30)
  })

  it('wakes waiters on new events and on abort', async () => {
    const harness = await startHarness()
    const abort = new AbortController()
    const { version } = harness.timeline
    const changed = harness.timeline.changed(version, abort.signal)
    harness.apply(1)
    await harness.env.drive(changed)
    expect(await harness.summary()).toEqual(['1'])
    await harness.env.drive(harness.timeline.changed(version, abort.signal))
    const waiting = harness.timeline.changed(harness.timeline.version, abort.signal)
    abort.abort()
    await harness.env.drive(waiting)
    await harness.env.drive(harness.timeline.changed(harness.timeline.version, abort.signal))
    await harness.close(1)
  })
}
