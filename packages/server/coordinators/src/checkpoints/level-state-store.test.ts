import { randomBytes } from 'node:crypto'
import { mkdtemp, readdir, readFile, rm, stat, truncate, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { silentLogger, TimeSlicer } from '@naru/base'
import { nodeFileSystem, systemClock } from '@naru/platform'
import { describe, expect, it, onTestFinished } from 'vitest'
import { MemoryStateStore } from '../testing/memory-state-store.ts'
import { LevelStateStore } from './level-state-store.ts'
import type { KeyRange, StateStore } from './state-store.ts'

async function temporaryDirectory(): Promise<string> {
  const parent = await mkdtemp(`${tmpdir()}/naru-coordinators-`)
  onTestFinished(() => rm(parent, { recursive: true, force: true }))
  return `${parent}/store`
}

function open(directory: string): StateStore {
  const slicer = new TimeSlicer(systemClock)
  return new LevelStateStore({
    directory,
    fileSystem: nodeFileSystem,
    clock: systemClock,
    slicer,
    logger: silentLogger,
  })
}

async function keysOf(store: StateStore, range: KeyRange): Promise<string[]> {
  return (await Array.fromAsync(store.scan(range))).flat().map(([key]) => key)
}

const one = Buffer.from('1')

describe.each([
  ['LevelDB', async () => open(await temporaryDirectory())],
  ['memory', async () => new MemoryStateStore()],
])('a store in %s', (_, create) => {
  it('applies the changes of a write in order, and scans both ways', async () => {
    await using store = await create()
    const keys = ['a', 'b', 'b\0ü', 'c', 'd']
    await store.write([
      ['b', undefined],
      ...keys.map((key) => [key, one] as const),
      ['c', undefined],
    ])
    const reads = await Promise.all([store.getMany(['b', 'c']), store.getMany(['x', 'd'])])
    expect(reads.flat()).toEqual([one, undefined, undefined, one])
    expect(await keysOf(store, { gte: 'a', lt: 'd' })).toEqual(['a', 'b', 'b\0ü'])
    expect(await keysOf(store, { gte: 'b', lt: 'e', reverse: true })).toEqual(['d', 'b\0ü', 'b'])
  })

  it('rejects a write whose expectation fails, and stays usable', async () => {
    await using store = await create()
    await store.write([['a', one]], ['a', undefined])
    await expect(store.write([['b', one]], ['a', undefined])).rejects.toThrow(/has changed/)
    await store.write([['c', one]], ['a', one])
    expect(await keysOf(store, { gte: 'a', lt: 'z' })).toEqual(['a', 'c'])
  })
})

it('creates no files until the first write', async () => {
  const directory = await temporaryDirectory()
  await using store = open(directory)
  expect(await store.getMany(['a'])).toEqual([undefined])
  expect(await keysOf(store, { gte: 'a', lt: 'z' })).toEqual([])
  await expect(stat(directory)).rejects.toThrow(/ENOENT/)
})

it.each([
  ['a write in the middle of its log', /\.log$/],
  ['its manifest', /^MANIFEST/],
])('starts empty after %s was damaged', async (_, pattern) => {
  const directory = await temporaryDirectory()
  {
    await using store = open(directory)
    for (const key of ['a', 'b']) await store.write([[key, Buffer.alloc(40_000)]])
  }
  const path = `${directory}/${(await readdir(directory)).find((name) => pattern.test(name))}`
  await writeFile(path, (await readFile(path)).fill(0xff, 20, 24))
  await using store = open(directory)
  await store.getMany(['a']).catch(() => {})
  await store.write([['c', one]])
  expect(await keysOf(store, { gte: 'a', lt: 'z' })).toEqual(['c'])
})

it('starts empty after a table was truncated', async () => {
  const directory = await temporaryDirectory()
  // Opening a database turns its log into a table.
  for (const key of ['a', 'b']) {
    await using store = open(directory)
    await store.write([[key, randomBytes(40_000)]])
  }
  const table = (await readdir(directory)).find((name) => name.endsWith('.ldb'))
  await truncate(`${directory}/${table}`, 10_000)
  await using store = open(directory)
  await expect(store.getMany(['a'])).rejects.toThrow()
  await store.write([['c', one]])
  expect(await keysOf(store, { gte: 'a', lt: 'z' })).toEqual(['c'])
})
