// Tests the timeline under torn writes, lost writes and I/O errors. Each event is either delivered
// once, in order, or covered by a reported gap.
import { type Logger, silentLogger } from '@naru/base'
import { SeededRandom, SimulatedClock, SimulatedDisk } from '@naru/fakes'
import { describe, expect, it } from 'vitest'
import {
  numbers,
  type TimelineEnvironment,
  TimelineHarness,
  timelineContract,
} from './timeline.contract.ts'

function simulatedEnvironment(random = new SeededRandom(7)) {
  const clock = new SimulatedClock()
  const disk = new SimulatedDisk(clock, random)
  const env: TimelineEnvironment = {
    fileSystem: disk,
    directory: '/timeline',
    clock,
    drive: (promise) => clock.drive(promise),
  }
  return { clock, disk, env }
}

describe('on a simulated disk', () => {
  timelineContract(() => simulatedEnvironment().env)
})

it('flushes early when a reader is waiting', async () => {
  const { clock, env } = simulatedEnvironment()
  const harness = new TimelineHarness(env)
  await harness.start({ isEmpty: true })
  const changed = harness.timeline.changed(harness.timeline.version, new AbortController().signal)
  const beforeMs = clock.monotonic()
  harness.apply(1)
  await clock.drive(changed)
  expect(clock.monotonic() - beforeMs).toBeLessThan(50)
})

it.each([
  ['postpones the write of a burst of', 2_000, true],
  ['does not let the queue overflow with', 40_000, false],
])('%s %i events', async (_, count, isPostponed) => {
  const { clock, env } = simulatedEnvironment()
  const harness = new TimelineHarness(env)
  await harness.start({ isEmpty: true })
  const changed = harness.timeline.changed(harness.timeline.version, new AbortController().signal)
  const beforeMs = clock.monotonic()
  harness.apply(1, 1, count)
  await clock.drive(changed)
  expect(clock.monotonic() - beforeMs >= 1_000).toBe(isPostponed)
})

describe('a disk fault', () => {
  async function setup(logged: unknown[] = [], maxBytes = 64 << 20) {
    const { disk, env } = simulatedEnvironment()
    const record = (event: string) => void logged.push(event)
    const logger: Logger = { ...silentLogger, warn: record, info: record }
    const harness = new TimelineHarness(env, { segmentBytes: 500, maxBytes }, logger)
    await harness.start({ isEmpty: true })
    return { disk, trial: harness }
  }

  it.each(['write', 'open', 'remove', 'make directory'])(
    'on %s is logged once and reported as a gap until the disk recovers',
    async (operation) => {
      const logged: unknown[] = []
      const { disk, trial: harness } = await setup(
        logged,
        operation === 'remove' ? 2_000 : undefined,
      )
      if (operation !== 'make directory') await harness.write(1, 3)
      disk.fault = (diskOperation) => (diskOperation === operation ? 'ENOSPC' : undefined)
      for (let index = 4; index <= 40; index++) {
        harness.apply(index)
        await harness.write()
        harness.nowMs += 7_000
      }
      const failing = await harness.summary().catch(() => [])
      disk.fault = () => undefined
      harness.nowMs += 60_000
      await harness.write(41, 42)
      const delivered = await harness.summary()
      expect(logged).toEqual(['timeline-incomplete', 'timeline-resumed'])
      expect(delivered.at(-3)).toMatch(/-40 disk$/)
      expect(failing.at(-1)).toBe(operation === 'open' ? undefined : delivered.at(-3))
      expect(delivered.slice(-2)).toEqual(['41', '42'])
      await harness.close(42)
      await harness.start()
      expect(await harness.summary()).toEqual(delivered)
    },
  )

  it('at startup causes a gap that excludes events already on disk', async () => {
    const { disk, trial: harness } = await setup()
    await harness.write(1, 5)
    disk.fault = (operation) => (operation === 'list' ? 'EIO' : undefined)
    await harness.start()
    harness.apply(1, 7)
    expect(await harness.summary()).toEqual(['1-7 disk'])
    disk.fault = () => undefined
    harness.nowMs += 60_000
    harness.apply(8)
    await harness.close(8)
    expect(await harness.summary()).toEqual([...numbers(1, 5), '6-7 disk', '8'])
  })

  it('at startup causes no gap if all events are already on disk', async () => {
    const { disk, trial: harness } = await setup()
    await harness.write(1, 3)
    const { sizeBytes: threeEventBytes } = await harness.newest()
    await harness.write(4, 5)
    disk.fault = (operation) => (operation === 'list' ? 'EIO' : undefined)
    await harness.start()
    harness.apply(1, 3)
    disk.fault = () => undefined
    harness.nowMs += 60_000
    harness.apply(4, 6)
    await harness.close(6)
    expect(await harness.summary()).toEqual(numbers(1, 6))
    const files = await harness.files()
    expect(files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)).toBe(2 * threeEventBytes)
  })

  it('that delays writes buffers a bounded number of events', async () => {
    const { disk, trial: harness } = await setup()
    disk.delay = (operation) => (operation === 'write' ? 5_000 : 0)
    harness.apply(1, 80, 1_000)
    disk.delay = () => 0
    await harness.write()
    harness.apply(81)
    await harness.close(81)
    const delivered = [...new Set(await harness.summary())]
    expect(delivered).toEqual([...numbers(1, 66), '67-80 overload', '81'])
  })
})

/**
 * Simulates restarts of one voter with an intact metadata log and an unreliable timeline file, and
 * verifies the full timeline after each.
 */
async function simulate(seed: number): Promise<void> {
  const random = new SeededRandom(seed)
  const { clock, disk, env } = simulatedEnvironment(random.split())
  const limits = {
    segmentBytes: random.pick([300, 2_000]),
    maxBytes: random.pick([1_500, 100_000]),
  }
  const harness = new TimelineHarness(env, limits)
  /** The event count of each log entry, by index. */
  const log: number[] = [0]
  let snapshot = 0
  const apply = (index: number) => harness.apply(index, index, log[index] ?? 0)
  await harness.start({ isEmpty: true })
  const incarnations = 1 + random.below(5)
  for (let incarnation = 0; incarnation < incarnations; incarnation++) {
    for (let steps = random.below(60); steps > 0; steps--) {
      harness.isEnabled = random.chance(0.02) ? !harness.isEnabled : harness.isEnabled
      disk.fault = random.chance(0.05) ? () => 'EIO' : () => undefined
      log.push(random.pick([0, 1, 1, 2, 300]))
      apply(log.length - 1)
      if (random.chance(0.1)) {
        snapshot = log.length - 1
        harness.timeline.checkpoint(BigInt(snapshot))
      }
      if (random.chance(0.5)) await clock.drive(clock.sleep(random.below(300)))
      harness.nowMs += random.pick([1, 1_000, 70_000])
    }
    disk.fault = () => undefined
    const end = random.pick(['close', 'crash', 'power'])
    if (end === 'close') await harness.close(log.length - 1)
    else if (end === 'crash') disk.crash()
    else disk.losePower()
    await harness.start()
    harness.isEnabled = true
    harness.timeline.restored(BigInt(snapshot))
    for (let index = snapshot + 1; index < log.length; index++) apply(index)
    const isIndexOnly = random.chance(0.3)
    await harness.write()
    const items = await harness.read(1, { limit: random.pick([1, 50]), isIndexOnly: false })
    expect(findViolations(items, log), `seed ${seed}, incarnation ${incarnation}`).toEqual([])
    if (isIndexOnly) await harness.read(random.below(log.length), { limit: 400, isIndexOnly: true })
  }
  await harness.close(log.length - 1)
}

function findViolations(
  items: Awaited<ReturnType<TimelineHarness['read']>>,
  log: readonly number[],
): string[] {
  const violations: string[] = []
  let index = 0
  let count = 0
  /** Checks that all events below index `next` were delivered. */
  const advanceTo = (next: number) => {
    for (; index < next; index++, count = 0) {
      if (count !== (log[index] ?? 0)) violations.push(`${index}: ${count} of ${log[index]}`)
    }
  }
  for (const item of items) {
    if (item.kind === 'events') {
      const itemIndex = Number(item.index)
      if (itemIndex < index) violations.push(`${itemIndex} after ${index}`)
      advanceTo(itemIndex)
      for (const event of item.events) {
        const topic = 'topic' in event ? event.topic : ''
        if (topic !== `topic-${itemIndex}-${count++}`) violations.push(`${itemIndex}: ${topic}`)
      }
    } else {
      const [from, to] = [Number(item.fromIndex), Number(item.index)]
      if (from < index) violations.push(`gap ${from} after ${index}`)
      advanceTo(from)
      index = to + 1
      count = 0
    }
  }
  advanceTo(log.length)
  return violations
}

it('delivers each event once or reports a gap, across crashes and disk faults', async () => {
  for (let seed = 1; seed <= 60; seed++) await simulate(seed)
}, 60_000)
