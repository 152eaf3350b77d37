import { serdes } from '@naru/client'
import { SeededRandom } from '@naru/fakes'
import { describe, expect, it } from 'vitest'
import { MemoryByteStore } from './byte-store.ts'
import type { Journal } from './codec.ts'
import { checkpointKey, keyValueId } from './key-layout.ts'
import { processorStores } from './processor-stores.ts'
import { StateCache } from './state-cache.ts'
import { type ChangelogRecord, StateStore } from './state-store.ts'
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

describe('isolated queries', () => {
  it('see the last commit, also while it is written to disk (seed 2)', async () => {
    const random = new SeededRandom(2)
    const { raw, rows, view } = open(stores.keyValue('s', options))
    raw.isolateQueries()
    const keys = [...'abcdefgh']
    const written = new Map<string, number | null>()
    let committed = new Map(written)
    for (let step = 1; step <= 500; step++) {
      const key = keys[random.uint32() % keys.length]!
      written.set(key, random.uint32() % 3 === 0 ? null : step)
      rows.put(key, written.get(key))
      if (random.uint32() % 5 === 0) {
        const checkpoint = raw.checkpoint()
        committed = new Map(written)
        const { data } = raw.visibleEntry(keyValueId(key))
        expect(JSON.parse(data ?? 'null')).toBe(committed.get(key))
        await checkpoint
      }
      expect(await view.get(key)).toBe(committed.get(key) ?? null)
      expect(await valuesOf(view.range())).toEqual(keys.flatMap((it) => committed.get(it) ?? []))
    }
  })

  it('see a window close and expire only at a commit', async () => {
    const { raw, windows, view } = open(
      stores.window('s', { ...options, windowSizeMs: 10, retentionMs: 100 }),
    )
    let closed = -1
    raw.maxVisibleTime = () => closed
    raw.isolateQueries()
    const visible = () => Promise.all([valuesOf(view.fetch('k')), valuesOf(view.fetchAll())])
    windows.put('k', 'partial', 0)
    await raw.checkpoint()
    windows.put('k', 'final', 0)
    closed = 0
    expect(await visible()).toEqual([[], []])
    await raw.checkpoint()
    windows.put('k', 'open', 500)
    expect(await visible()).toEqual([['final'], ['final']])
    await raw.checkpoint()
    expect(await visible()).toEqual([[], []])
  })
})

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

  it('neither logs nor stores an entry that has expired before its first commit', async () => {
    const { windows, raw, bytes, cache } = open({
      ...definition,
      keyIndex: false,
      timeIndex: false,
    })
    const logged = () => Array.from(raw.drainChangelog(), ({ value }) => String(value))
    windows.put('k', 1, 1000)
    expect(logged()).toEqual(['1'])
    await raw.checkpoint()
    windows.put('k', 2, 1000)
    windows.put('k', 3, 2000)
    windows.put('k', 4, 2001)
    windows.put('k', 5, 102_000)
    // A replica must not be left with the 1.
    expect(logged()).toEqual(['2', '4', '5'])
    await raw.checkpoint()
    expect(await keysOn(bytes)).toHaveLength(4)
    raw.close()
    expect(cache).toMatchObject({ usedBytes: 0, dirtyBytes: 0 })
  })

  it('lists a discarded entry once if a longer retention lets it be written again', async () => {
    const first = open(definition)
    first.windows.put('k', 1, 1000)
    first.windows.put('k', 2, 102_000)
    expect([...first.raw.drainChangelog()]).toHaveLength(1)
    await first.raw.checkpoint()
    const { windows } = open({ ...definition, retentionMs: 200_000 }, first.bytes)
    windows.put('k', 3, 1000)
    expect(await valuesOf(windows.fetch('k'))).toEqual([3, 2])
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

describe('purging a changelog', () => {
  const definition = stores.window('s', { ...options, windowSizeMs: 10, retentionMs: 100_000 })

  it('keeps all live windows, and little else, across restarts (seed 1)', async () => {
    const random = new SeededRandom(1)
    const log: ChangelogRecord[] = []
    let [store, start] = [open(definition), 0]
    for (let step = 1; step <= 400; step++) {
      const time = 100_000 + 5000 * (step - random.below(20))
      const key = `k${random.below(3)}`
      store.windows.put(key, step, time)
      if (random.below(5) === 0) store.windows.put(key, null, time)
      for (const record of store.raw.drainChangelog())
        log.push({ ...record, offset: BigInt(log.length) })
      await store.raw.checkpoint([BigInt(log.length)])
      start = Math.max(start, Number(store.raw.firstLiveOffset))
      expect(log.length - start).toBeLessThan(60)
      const restored = open(definition)
      restored.raw.restore(log.slice(start))
      await restored.raw.checkpoint([BigInt(log.length)])
      expect([...restored.windows.fetchAll()]).toEqual([...store.windows.fetchAll()])
      if (step % 7 === 0) store = step % 2 === 0 ? restored : open(definition, store.bytes)
    }
  })

  it('keeps the segments of a checkpoint that has no offsets for them', async () => {
    const { windows, raw, bytes } = open(definition)
    windows.put('a', 1, 0)
    await raw.checkpoint([5n])
    const key = Buffer.from(checkpointKey)
    const { firstOffsets: _, ...former } = JSON.parse(String(bytes.get(key)))
    const get = bytes.get.bind(bytes)
    bytes.get = (id) => (key.equals(id) ? Buffer.from(JSON.stringify(former)) : get(id))
    const upgraded = open(definition, bytes)
    upgraded.windows.put('a', 2, 1)
    await upgraded.raw.checkpoint([6n])
    expect(upgraded.raw.firstLiveOffset).toBe(0n)
    upgraded.windows.put('a', 3, 1_000_000)
    await upgraded.raw.checkpoint([7n])
    expect(upgraded.raw.firstLiveOffset).toBe(6n)
  })

  it('keeps pending work, which a replica forgets if its end was purged', async () => {
    const [{ raw }, replica] = [open(definition), open(definition).raw]
    raw.pendingWork = 'job\n'
    replica.restore(raw.drainChangelog())
    await raw.checkpoint([1n])
    expect([raw.firstLiveOffset, replica.pendingWork]).toEqual([0n, 'job\n'])
    replica.skipPurged()
    expect(replica.pendingWork).toBe('')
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
