import { type RestorableLog, RestorableLogs } from '@naru/fakes'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { batchApi } from '../batch-api-key.ts'
import { serve } from '../testing/served-logs.ts'
import { GapError } from './gap.ts'
import { type RangeOptions, readPages, readRange } from './range-reader.ts'

const at = { topic: 't', partition: 0 }
type Entry = RestorableLog['entries'][number]

function setUp(keys: string) {
  const logs = new RestorableLogs({ t: 1 })
  const log = logs.log('t')
  for (const key of keys) log.append({ type: 'record', key })
  const { client, clock, broker } = serve(logs)
  const source = client[batchApi].logs
  const fetch = (offset: bigint) => clock.drive(client.fetch({ ...at, offset }))
  const read = async (options?: RangeOptions) => {
    const range = { ...at, from: 0n, to: log.endOffset }
    const pages = await clock.drive(Array.fromAsync(readPages(source, range, options)))
    return pages.flatMap(({ records }) => records.map(({ key }) => String(key))).join('')
  }
  return { logs, log, clock, broker, source, fetch, read }
}

describe('a single fetch', () => {
  it('waits out a quota for longer than the retry timeout', async () => {
    const { broker, clock, fetch } = setUp('ab')
    broker.onFetch = () => (clock.monotonic() < 600_000 ? 'throttled' : undefined)
    expect((await fetch(0n)).records).toHaveLength(2)
  })

  it('does not advance at an open transaction, and returns where that starts', async () => {
    const { log, fetch } = setUp('a')
    log.append({ type: 'record', producerId: 1n })
    const offsets = { nextOffset: 1n, lastStableOffset: 1n, highWatermark: 2n, logStartOffset: 0n }
    expect(await fetch(1n)).toEqual({ records: [], ...offsets })
  })

  it.each([
    [0n, 'deleted'],
    [4n, 'truncated'],
  ])('rejects offset %s of a log from 1 to 3 as %s', async (offset, kind) => {
    const { log, fetch } = setUp('abc')
    log.startOffset = 1n
    const error = await fetch(offset).catch((reason: unknown) => reason)
    expect(error).toBeInstanceOf(GapError)
    expect(error).toMatchObject({ ...at, kind, offset, nextOffset: 1n })
  })

  it.each([
    { naruVersion: 15, cleanupPolicy: 'compact' },
    { naruVersion: 0, cleanupPolicy: 'delete' },
  ])('fails if the responses stay empty before the end, with %o', async (settings) => {
    const { broker, fetch } = setUp('ab')
    Object.assign(broker, settings, { onFetch: () => 'empty' })
    await expect(fetch(0n)).rejects.toThrow('neither records nor the end of the log')
  })

  it('passes the last offsets of a log from which Apache Kafka has compacted them', async () => {
    const { broker, fetch } = setUp('ab')
    Object.assign(broker, { naruVersion: 0, cleanupPolicy: 'compact', onFetch: () => 'empty' })
    expect(await fetch(0n)).toMatchObject({ records: [], nextOffset: 2n })
  })
})

describe('a read of all records', () => {
  it('fails at an open transaction, unless it waits for its end', async () => {
    const { log, read } = setUp('a')
    log.append({ type: 'record', key: 'b', producerId: 1n })
    await expect(read()).rejects.toThrow('a transaction is open')
    const onWait = () => void log.append({ type: 'commit', producerId: 1n })
    expect(await read({ waitsForTransactions: true, onWait })).toBe('ab')
  })

  it('does not wait for a quota if it is best effort or interrupted', async () => {
    const { broker, clock, read } = setUp('a')
    broker.onFetch = () => 'throttled'
    const startMs = clock.monotonic()
    await expect(read({ isBestEffort: true })).rejects.toMatchObject({
      kafka: { name: 'THROTTLING_QUOTA_EXCEEDED' },
    })
    const stop = new AbortController()
    await expect(read({ signal: stop.signal, onWait: () => stop.abort('why') })).rejects.toBe('why')
    expect(clock.monotonic()).toBe(startMs)
  })

  it('fails if the new leader has an older epoch at the offsets that were read', async () => {
    const { log, broker, read } = setUp('abcd')
    const older = log.entries
    log.entries = older.map((entry, offset) => ({ ...entry, leaderEpoch: Math.min(offset, 1) }))
    log.leaderEpoch = 1
    broker.onFetch = (_, offset) => {
      if (offset > 0n) Object.assign(log, { entries: older, leaderEpoch: 2 })
      return undefined
    }
    await expect(read()).rejects.toMatchObject({ kind: 'truncated', offset: 2n, nextOffset: 1n })
  })
})

const entries = fc.array(
  fc.oneof(
    fc.record({ type: fc.constantFrom('record', 'record', 'gap') }),
    fc.record({
      type: fc.constantFrom('record', 'commit', 'abort'),
      producerId: fc.constantFrom(1n, 2n),
    }),
  ),
  { maxLength: 30, size: 'max' },
)
const benign = ['none', 'throttled', 'empty', 'lagging', 'elect'] as const
const scenarios = fc.record({
  initial: entries,
  from: fc.nat(4),
  unread: fc.nat(3),
  isolationLevel: fc.constantFrom('read_committed', 'read_uncommitted'),
  maxBytes: fc.constantFrom(1, 1000),
  /** What happens before each fetch. */
  events: fc.array(
    fc.record({
      type: fc.constantFrom(...benign, ...benign, 'delete', 'truncate', 'recreate'),
      amount: fc.nat(12),
      appended: entries,
    }),
  ),
})
type Scenario = typeof scenarios extends fc.Arbitrary<infer T> ? T : never

/** Every record has its own key, so a record of another log cannot pass for the expected one. */
function setUpScenario({ initial, events }: Scenario) {
  const context = setUp('')
  const { logs, broker } = context
  let keys = 0
  const append = (added: Scenario['initial']) =>
    logs.log('t').append(...added.map((entry) => ({ ...entry, key: `${keys++}` })))
  append(initial)
  const pending = [...events]
  const happened = new Set<string>()
  broker.onFetch = () => {
    const { type = 'none', amount = 0, appended = [] } = pending.shift() ?? {}
    happened.add(type)
    if (type === 'throttled' || type === 'empty' || type === 'lagging') return type
    const log = logs.log('t')
    const offset = Math.min(Number(log.startOffset) + amount, log.entries.length)
    if (type === 'delete') log.startOffset = BigInt(offset)
    if (type === 'truncate') log.entries.length = offset
    if (type === 'truncate' || type === 'elect') log.leaderEpoch++
    if (type === 'recreate') logs.createTopic('t', 1)
    append(appended)
    return undefined
  }
  return { ...context, happened }
}

function visibleKeys(log: readonly Entry[], from: bigint, to: bigint, isCommitted: boolean) {
  return log.flatMap((entry, offset) => {
    if (entry.type !== 'record' || offset < from || offset >= to) return []
    if (!isCommitted || entry.producerId === undefined) return [entry.key]
    const marker = log
      .slice(offset)
      .find(({ type, producerId }) => type !== 'record' && producerId === entry.producerId)
    expect(marker).toBeDefined()
    return marker?.type === 'commit' ? [entry.key] : []
  })
}

/** Checks each part against the log as it is at that moment. Returns how the read has ended. */
async function readAndCheck(scenario: Scenario, context: ReturnType<typeof setUpScenario>) {
  const { logs, source, happened } = context
  const isCommitted = scenario.isolationLevel === 'read_committed'
  let position = BigInt(scenario.from)
  const range = { ...at, from: position, to: logs.log('t').endOffset - BigInt(scenario.unread) }
  const seen = new Map<number, Entry | undefined>()
  let ending: string | undefined
  /** A topic that is recreated before the first records arrive may just be too short. */
  let isRecreatedEarly = false
  for await (const part of readRange(source, range, scenario)) {
    expect(ending).toBeUndefined()
    const log = logs.log('t')
    isRecreatedEarly ||= seen.size === 0 && happened.has('recreate')
    const replaced = seen.keys().find((offset) => log.entries[offset] !== seen.get(offset))
    if (part.type === 'fetched') {
      expect(replaced).toBeUndefined()
      for (const { header } of part.batches())
        seen.set(Number(header.baseOffset), log.entries[Number(header.baseOffset)])
      for await (const { records, nextOffset } of part.pages()) {
        const expected = visibleKeys(log.entries, position, nextOffset, isCommitted)
        expect(records.map(({ key }) => String(key))).toEqual(expected)
        position = nextOffset
      }
      expect(position).toBeLessThanOrEqual(range.to)
    } else if (part.type === 'open-transaction') {
      expect(isCommitted && log.lastStableOffset <= position).toBe(true)
      ending = part.type
    } else if (part.gap.kind === 'deleted') {
      expect(replaced).toBeUndefined()
      expect(part.gap).toMatchObject({ offset: position, nextOffset: log.startOffset })
      position = log.startOffset
    } else {
      ending = part.gap.kind
      const isTruncated = happened.has('truncate') || isRecreatedEarly
      expect(ending === 'recreated' ? happened.has('recreate') : isTruncated).toBe(true)
      expect(part.gap.offset).toBe(position)
      expect(part.gap.nextOffset).toBeLessThanOrEqual(replaced ?? position)
    }
  }
  if (ending === undefined) expect(position).toBeGreaterThanOrEqual(range.to)
  return ending ?? 'complete'
}

it('a range yields every visible record of one log, or the true reason for its absence', async () => {
  const endings = new Set<string>()
  const property = fc.property(scenarios, async (scenario) => {
    const context = setUpScenario(scenario)
    endings.add(await context.clock.drive(readAndCheck(scenario, context)))
  })
  await fc.assert(property, { numRuns: 500 })
  expect(endings).toEqual(new Set(['complete', 'open-transaction', 'truncated', 'recreated']))
})
