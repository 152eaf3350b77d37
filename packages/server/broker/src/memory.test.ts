import { requiredBytes, silentLogger } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import * as fc from 'fast-check'
import { expect, it, vi } from 'vitest'
import { resolveConfig } from './config/config.ts'
import { brokerMemory } from './config/memory-bounds.ts'
import { createMemoryPool, logMemoryBounds, memoryBoundsOf } from './memory.ts'
import { startMemoryGuard } from './resources/memory-guard.ts'
import { planShards } from './shards/shard-layout.ts'

const MiB = 2 ** 20
const pool = 'queued.max.request.bytes'

/** The config of each broker of a host. */
function brokersOf(limitMiB: number, values: Record<string, number> = {}) {
  const settings = Object.entries(values).map(([name, value]) => ({
    name,
    value: String(value),
    where: 'test',
  }))
  const host = resolveConfig(settings, 'localhost', limitMiB * MiB)
  if (host.get('naru.shards') === 1) return [host]
  return planShards(host).map(({ overrides }) =>
    resolveConfig([...settings, ...overrides], 'localhost', limitMiB * MiB),
  )
}

const boundsOf = (...args: Parameters<typeof brokersOf>) => memoryBoundsOf(brokersOf(...args)[0]!)

function logOf(...args: Parameters<typeof brokersOf>) {
  const [info, warn] = [vi.fn(), vi.fn()]
  logMemoryBounds(brokersOf(...args)[0]!, { ...silentLogger, info, warn })
  return { info: info.mock.calls, warn: warn.mock.calls }
}

it('keeps the defaults without a memory limit, and under a large one', () => {
  expect(boundsOf(Infinity)).toEqual({
    [pool]: 256 * MiB,
    'naru.group.state.max.bytes': 256 * MiB,
    'naru.transaction.state.max.bytes': 128 * MiB,
    'naru.share.state.max.bytes': 128 * MiB,
    'log.cleaner.dedupe.buffer.size': 128 * MiB,
    'naru.producer.state.max.entries': 8_000_000,
    'socket.request.max.bytes': 100 * MiB,
    recentBatches: 32 * MiB,
    fetchSessions: 64 * MiB,
    shareBatches: 32 * MiB,
    decompressedBatch: 256 * MiB,
  })
  expect(brokersOf(16_384)[0]?.describe()).toEqual(resolveConfig([]).describe())
  expect(logOf(Infinity)).toEqual({ info: [], warn: [] })
})

it('the bounds of all shards together fit the memory limit', async () => {
  const hosts = [fc.integer({ min: 1, max: 8 }), fc.integer({ min: 416, max: 4096 })] as const
  const fits = fc.property(...hosts, (shards, shardMiB) => {
    const required = brokersOf(shards * shardMiB, { 'naru.shards': shards })
      .map((broker) => requiredBytes(brokerMemory, memoryBoundsOf(broker)))
      .reduce((sum, bytes) => sum + bytes)
    expect(required).toBeLessThanOrEqual(shards * shardMiB * MiB)
  })
  await fc.assert(fits, { numRuns: 20 })
})

it.each([
  { limitMiB: 200, shards: 1, batchMiB: 32 },
  { limitMiB: 512, shards: 1, batchMiB: 64 },
  { limitMiB: 2048, shards: 1, batchMiB: 256 },
  { limitMiB: 1088, shards: 2, batchMiB: 64 },
])('accepts batches of $batchMiB MiB with $shards shards in $limitMiB MiB', (host) => {
  const [config] = brokersOf(host.limitMiB, { 'naru.shards': host.shards })
  expect(createMemoryPool(config!, new SimulatedClock()).maxBatchBytes).toBe(host.batchMiB * MiB)
})

it('logs the bounds that it derives', () => {
  const bounds = boundsOf(512)
  expect(Math.round(bounds[pool] / MiB)).toBe(36)
  expect(logOf(512)).toEqual({
    info: [['memory-budget', { limit: '512.0 MiB', required: '512.0 MiB', bounds }]],
    warn: [],
  })
})

it('keeps a setting that exceeds the memory limit, and names it in a warning', () => {
  expect(boundsOf(512, { [pool]: 256 * MiB })[pool]).toBe(256 * MiB)
  const hint = expect.stringMatching(`or lower ${pool} from 268435456 to ${boundsOf(512)[pool]}$`)
  expect(logOf(512, { [pool]: 256 * MiB }).warn).toEqual([
    ['memory-limit-too-low', { limit: '512.0 MiB', required: '1.1 GiB', hint }],
  ])
})

it('warns about a memory limit below the minimum', () => {
  const hint = expect.stringMatching(/Raise the memory limit$/)
  expect(logOf(256).warn).toEqual([
    ['memory-limit-too-low', { limit: '256.0 MiB', required: '349.8 MiB', hint }],
  ])
  expect(logOf(350).warn).toEqual([])
})

it("derives the pool from Kafka's explicit -1", () => {
  expect(boundsOf(512, { [pool]: -1 })).toEqual(boundsOf(512))
})

it('admits a request with the largest batch', () => {
  const bounds = boundsOf(512, { 'message.max.bytes': 50 * MiB })
  expect(bounds['socket.request.max.bytes']).toBe(51 * MiB)
})

it.each([
  { processBytes: 55, socketBytes: 30, isScarce: false, shares: [expect.closeTo(0.5)] },
  { processBytes: 95, socketBytes: 0, isScarce: true, shares: [1] },
  { processBytes: 45, socketBytes: 30, isScarce: true, shares: [] },
  { processBytes: 90, socketBytes: 1, isScarce: false, shares: [] },
])('sheds clients only near the limit and with a backlog (%#)', async (usage) => {
  const memory = { isScarce: usage.isScarce, shed: vi.fn() }
  const readUsage = async () => usage
  using _ = startMemoryGuard({ clock: new SimulatedClock(), memory, limitBytes: 100, readUsage })
  await new Promise(setImmediate)
  expect(memory.shed.mock.calls.flat()).toEqual(usage.shares)
})
