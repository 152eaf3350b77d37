import type { Clock } from '@naru/base'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { appendTimesOf, inheritAppendTimes } from './append-times.ts'
import { config, LogEnvironment } from './testing/log-environment.ts'

const name = 'a-0'
const hourMs = 3_600_000
const dayMs = 24 * hourMs

/** A log whose broker's time is `skew.ms` ahead of the machine's clock, which dates its files. */
async function setUp(flushMode: 'ack' | 'async' | 'never' = 'ack', seed = 1) {
  const env = new LogEnvironment(seed)
  const skew = { ms: 0 }
  const clock: Clock = {
    now: () => env.clock.now() + skew.ms,
    monotonic: () => env.clock.monotonic(),
    setTimer: (delayMs, callback) => env.clock.setTimer(delayMs, callback),
    setImmediate: (callback) => env.clock.setImmediate(callback),
  }
  const recordTimeMs = () => (skew.ms === 0 ? clock.now() : undefined)
  env.overrides = { clock, clusterTime: { recordTimeMs } }
  await env.open()
  env.create(name, flushMode, 0)
  await env.settle()
  const startMs = clock.now()
  return {
    env,
    skew,
    async append() {
      env.append(name, { timestampMs: 1, records: [{ key: 'k', value: 'v' }] })
      await env.waitForConfirmation()
    },
    wait: (ms: number) => env.clock.drive(env.clock.sleep(ms)),
    async restart(how: 'close' | 'crash' = 'close') {
      await env[how]()
      await env.open()
    },
    /** The append time of each segment, in whole hours since the start. */
    async hours() {
      const times = await env.clock.drive(appendTimesOf(env.log(name)))
      return times.map(({ appendedMs }) => Math.round((appendedMs - startMs) / hourMs) + 0)
    },
    startMs,
  }
}

describe.each(['ack', 'async', 'never'] as const)('with naru.flush=%s', (flushMode) => {
  it('restarts and compaction keep the append times', async () => {
    const { env, append, wait, restart, hours } = await setUp(flushMode)
    await append()
    env.log(name).roll()
    await wait(hourMs)
    await append()
    expect(await hours()).toEqual([0, 1])
    await restart()
    env.compact(name)
    await env.settle()
    for (const how of ['close', 'crash', 'crash'] as const) {
      await wait(hourMs)
      await restart(how)
      expect(await hours()).toEqual([0, 1])
    }
  })

  it('a crash renews an append time at most until the log is flushed', async () => {
    const { append, wait, restart, hours } = await setUp(flushMode)
    await append()
    for (let count = 0; count < 12; count++) {
      await wait(hourMs)
      await restart('crash')
    }
    expect((await hours())[0]).toBeLessThan(10)
  })

  it('a truncation keeps the corrected time of a segment', async () => {
    const { env, skew, append, hours } = await setUp(flushMode)
    skew.ms = 8 * dayMs
    await append()
    await append()
    env.truncate(name, 1)
    await env.settle()
    expect(await hours()).toEqual([8 * 24])
  })

  it.each([8, -8])('a clock that is %i days behind does not date a segment', async (days) => {
    const { skew, append, restart, hours, wait } = await setUp(flushMode)
    skew.ms = days * dayMs
    await append()
    expect(await hours()).toEqual([days * 24])
    await restart()
    await wait(hourMs)
    expect(await hours()).toEqual([days * 24])
  })
})

it('a file from the future counts as appended when it was first seen', async () => {
  const { env, append, wait, restart, hours } = await setUp()
  await append()
  await restart()
  const { path } = env.log(name).activeSegment
  await env.clock.drive(env.disk.setModifiedTime(path, env.clock.now() + 365 * dayMs))
  expect(await hours()).toEqual([0])
  await wait(2 * hourMs)
  expect(await hours()).toEqual([0])
})

it.each([
  [true, 2],
  [false, 1],
])('with countsFromAppend=%s, appends for a retention fill %i segments', async (flag, count) => {
  const { env, append, wait } = await setUp()
  env.log(name).config = { ...config, retentionMs: 2.5 * hourMs, countsFromAppend: flag }
  for (let hour = 0; hour < 5; hour++) await append().then(() => wait(hourMs))
  expect(env.log(name).segments).toHaveLength(count)
})

it('a copy takes, for each segment, the latest time of its records on the original', async () => {
  const records = fc.array(
    fc.record({ hour: fc.integer({ min: -99, max: 2 }), rolls: fc.boolean() }),
    { minLength: 1, maxLength: 8 },
  )
  const property = fc.asyncProperty(records, fc.nat(8), async (all, knownCount) => {
    const { env, append, restart, hours, startMs } = await setUp()
    const known = all.slice(0, knownCount).map(({ hour }) => hour)
    const expected: number[] = []
    for (const [offset, { rolls }] of all.entries()) {
      await append()
      if (!rolls && offset < all.length - 1) continue
      env.log(name).roll()
      expected.push(
        offset < known.length ? Math.min(0, Math.max(...known.slice(0, offset + 1))) : 0,
      )
    }
    const times = known.map((hour, offset) => ({
      endOffset: BigInt(offset + 1),
      appendedMs: startMs + hour * hourMs,
    }))
    await env.clock.drive(inheritAppendTimes(env.log(name), times))
    expect(await hours()).toEqual(expected)
    await restart()
    expect(await hours()).toEqual(expected)
  })
  await fc.assert(property, { numRuns: 50 })
})
