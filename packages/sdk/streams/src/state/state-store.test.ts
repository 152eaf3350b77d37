import { serdes } from '@naru/client'
import { SeededRandom } from '@naru/fakes'
import { describe, expect, it } from 'vitest'
import { MemoryByteStore } from './byte-store.ts'
import type { Journal } from './codec.ts'
import { processorStores } from './processor-stores.ts'
import { StateCache } from './state-cache.ts'
import { StateStore } from './state-store.ts'
import { type StoreDefinition, stores } from './store-definition.ts'
import { StoreView } from './store-view.ts'
import { TypedStore } from './typed-store.ts'

const options = { keySerde: serdes.string, valueSerde: serdes.json<unknown>() }
const journal: Journal = { onRollback() {}, retryAfter: () => expect.unreachable() }
const context = { beginWrite: () => 7, countLate() {} }

function open(definition: StoreDefinition, bytes = new MemoryByteStore()) {
  const cache = new StateCache(128 << 10)
  const raw = new StateStore({ ...definition, topic: 'log', changelogConfig: {} }, bytes, cache)
  const typed = new TypedStore<string, unknown>(raw, journal)
  return {
    bytes,
    cache,
    raw,
    view: new StoreView(raw),
    rows: processorStores.keyValue(typed, context),
    windows: processorStores.window(typed, context),
    sessions: processorStores.session(typed, context),
  }
}

type Entries = Iterable<{ value: unknown }> | AsyncIterable<{ value: unknown }>
const valuesOf = (entries: Entries) => Array.fromAsync(entries, ({ value }) => value)
const keysOn = (bytes: MemoryByteStore) =>
  Array.fromAsync(bytes.keys({ gte: Buffer.of(), lt: Buffer.of(255) }))

describe('key-value store', () => {
  const definition = stores.keyValue('s', options)

  it('matches a sorted map with more state than cache (seed 1)', { timeout: 60_000 }, async () => {
    const random = new SeededRandom(1)
    // Long keys make the tree deep.
    const randomKey = () => `é${random.uint32() % 1000}`.padEnd(400, '.')
    const model = new Map<string, number>()
    let store = open(definition)
    for (let step = 1; step <= 3000; step++) {
      const key = randomKey()
      if (random.uint32() % 3 === 0) model.delete(key)
      else model.set(key, step)
      store.rows.put(key, model.get(key) ?? null)
      if (store.raw.isFull) await store.raw.checkpoint()
      if (step % 250 !== 0) continue
      const [from, to] = [randomKey(), randomKey()].sort() as [string, string]
      const expected = [...model.keys()]
        .sort()
        .flatMap((key) => (key >= from && key <= to ? model.get(key) : []))
      expect(await valuesOf(store.rows.range(from, to))).toEqual(expected)
      expect(await valuesOf(store.view.range(from, to))).toEqual(expected)
      expect(store.cache.usedBytes).toBeLessThan(store.cache.maxBytes * 1.25)
      await store.raw.checkpoint()
      store.raw.close()
      expect(store.cache).toMatchObject({ usedBytes: 0, dirtyBytes: 0 })
      store = open(definition, store.bytes)
    }
    for (const { key } of store.rows.all()) store.rows.delete(key)
    await store.raw.checkpoint()
    expect(await keysOn(store.bytes)).toHaveLength(1)
  })

  it('reopens at its checkpoint and needs only the tail of the changelog', async () => {
    const first = open(definition)
    first.rows.put('a1', 1)
    expect([...first.raw.drainChangelog()]).toHaveLength(1)
    await first.raw.checkpoint([1n])
    first.rows.put('a2', 2)
    const tail = [...first.raw.drainChangelog()]
    first.rows.put('a1', 'uncommitted')
    const second = open(definition, first.bytes)
    expect([second.raw.offsets[0], second.rows.get('a2')]).toEqual([1n, null])
    second.raw.restore(tail)
    expect(await valuesOf(second.rows.prefixScan('a'))).toEqual([1, 2])
    expect([...second.raw.drainChangelog()]).toEqual([])
  })

  it.each([false, true])('shares objects only with immutableValues: %s', (immutableValues) => {
    const { rows } = open({ ...definition, immutableValues })
    rows.put('k', {})
    expect(Object.is(rows.get('k'), rows.get('k'))).toBe(immutableValues)
  })

  it('rejects data that was written without its index', async () => {
    const { raw, bytes } = open({ ...definition, keyIndex: false })
    await raw.checkpoint([1n])
    expect(() => open(definition, bytes)).toThrow('has layout')
  })
})

describe('window store', () => {
  const definition = stores.window('s', { ...options, windowSizeMs: 10, retentionMs: 100_000 })

  it('scans across segments, and deletes the expired ones', async () => {
    const { windows, raw, view, bytes } = open(definition)
    windows.put('a', 1, 50_000)
    windows.put('ab', 2, 55_000)
    await raw.checkpoint()
    windows.put('a', 3, 70_000)
    for (const reader of [windows, view]) {
      expect(await valuesOf(reader.fetch('a'))).toEqual([1, 3])
      expect(await valuesOf(reader.fetchAll(55_000, 70_000))).toEqual([2, 3])
      expect(await valuesOf(reader.fetch('a', -20, -10))).toEqual([])
    }
    windows.put('a', 4, 1_000_000)
    expect([windows.get('a', 70_000), await valuesOf(view.fetchAll())]).toEqual([null, [4]])
    await raw.checkpoint()
    // The checkpoint, one entry and two index roots.
    expect(await keysOn(bytes)).toHaveLength(4)
  })

  it('does not overwrite duplicates after a restore', async () => {
    const first = open({ ...definition, retainDuplicates: true })
    const second = open(first.raw.definition)
    first.windows.put('k', 1, 5)
    second.raw.restore(first.raw.drainChangelog())
    second.windows.put('k', 2, 5)
    expect(await valuesOf(second.windows.fetch('k', 5, 5))).toEqual([1, 2])
  })
})

it('a session store finds overlapping sessions', async () => {
  const { sessions, view } = open(stores.session('s', { ...options, retentionMs: 1000 }))
  for (const start of [0, 20, 40, 60])
    sessions.put({ key: 'k', window: { start, end: start + 10 } }, start)
  expect(await valuesOf(sessions.findSessions('k', 30, 40))).toEqual([20, 40])
  expect(await valuesOf(view.fetch('k', 30, 40))).toEqual([20, 40])
  await expect(view.get('k')).rejects.toThrow('is a session store')
})
