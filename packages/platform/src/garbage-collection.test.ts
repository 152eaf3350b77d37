import { execFileSync } from 'node:child_process'
import { expect, test } from 'vitest'

/** Runs `work`, and gives the number that it prints: with `end`, how many full collections there were since `begin`. */
function outputOf(work: string, isTuned: boolean): number {
  const program = `
    import { createConnection, createServer } from 'node:net'
    import { PerformanceObserver, constants } from 'node:perf_hooks'
    import { collectForThroughput } from '${new URL('garbage-collection.ts', import.meta.url).href}'
    if (${isTuned}) collectForThroughput()
    let full = 0
    const observer = new PerformanceObserver((list) => {
      for (const { detail } of list.getEntries()) full += Number(detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR)
    })
    const begin = () => observer.observe({ entryTypes: ['gc'] })
    const end = () => setImmediate(() => console.log(full))
    ${work}
  `
  const output = execFileSync(process.execPath, ['--input-type=module', '-e', program])
  return Number(output.toString())
}

/** Sends 600 MB to itself, which comes in buffers that Node makes for each read. */
const receiving = `
  begin()
  const server = createServer((socket) => socket.resume()).listen(0, () => {
    const socket = createConnection(server.address().port)
    const piece = Buffer.alloc(1 << 20)
    let left = 600
    const write = () => {
      while (left-- > 0) if (!socket.write(piece)) return socket.once('drain', write)
      socket.end(() => server.close(end))
    }
    write()
  })
`

test('buffers that die young do not have the whole heap collected', () => {
  expect(outputOf(receiving, true)).toBeLessThan(outputOf(receiving, false))
}, 60_000)

/** Keeps 200 MB, then makes 800 MB of what lives for a while: a heap that is small when it starts may not grow by a multiple of that. */
const aging = `
  const megabyte = () => new Array(1 << 17).fill(0.5)
  const kept = Array.from({ length: 200 }, megabyte)
  const pause = () => new Promise(setImmediate)
  await pause()
  begin()
  const recent = []
  for (let i = 0; i < 800; i++) {
    recent[i % 20] = megabyte()
    await pause()
  }
  end(kept)
`

test('a large heap is collected before it is a multiple of what is alive', () => {
  expect(outputOf(aging, true)).toBeGreaterThan(0)
}, 60_000)

/** Lets go of 40 MB of buffers that have survived young collections, while others come and go. */
const released = `
  const megabyte = () => {
    for (let k = 0; k < 1_000; k++) new Array(128).fill(0.5)
  }
  let waiting = Array.from({ length: 40 }, () => Buffer.alloc(1 << 20))
  for (let i = 0; i < 40; i++) megabyte()
  waiting = []
  begin()
  for (let i = 0; i < 1_000; i++) {
    megabyte()
    await new Promise(setImmediate)
  }
  end(waiting)
`

test('buffers that have outlived young collections are collected', () => {
  expect(outputOf(released, false)).toBe(0)
  expect(outputOf(released, true)).toBeGreaterThan(0)
}, 60_000)

/** Has 20 MB alive at a time, for long enough to survive young collections, and counts the largest size of their generation. */
const waiting = `
  const { getHeapSpaceStatistics } = await import('node:v8')
  const recent = []
  let most = 0
  for (let i = 0; i < 400_000; i++) {
    recent[i % 20_000] = new Array(128).fill(0.5)
    if (i % 100 !== 0) continue
    await new Promise(setImmediate)
    most = Math.max(most, getHeapSpaceStatistics().find((space) => space.space_name === 'new_space').space_size)
  }
  console.log(Math.round(most / 2 ** 20))
`

test('the young generation does not grow with what waits', () => {
  expect(outputOf(waiting, false)).toBeGreaterThan(40)
  expect(outputOf(waiting, true)).toBeLessThan(40)
}, 60_000)

/** Makes a quarter of a megabyte each millisecond and lets go of it, and gives the most that there was. */
const dying = `
  let most = 0
  for (let i = 0; i < 1_500; i++) {
    Buffer.allocUnsafeSlow(256 << 10)
    await new Promise((resolve) => setTimeout(resolve, 1))
    most = Math.max(most, process.memoryUsage().external)
  }
  console.log(Math.round(most / 2 ** 20))
`

test('large buffers that die young do not pile up', () => {
  expect(outputOf(dying, true)).toBeLessThan(90)
}, 60_000)

/** The same, but each lives on for 12 MB of others, and through young collections: like batches that wait for a slow disk. */
const lingering = `
  // V8 does not collect a heap of less than 8 MB beside the other work. A broker has more.
  globalThis.kept = Array.from({ length: 20 }, () => new Array(1 << 17).fill(0.5))
  const recent = []
  let most = 0
  for (let i = 0; i < 1_000; i++) {
    recent[i % 48] = Buffer.allocUnsafeSlow(256 << 10)
    for (let k = 0; k < 800; k++) globalThis.garbage = new Array(128).fill(0.5)
    await new Promise((resolve) => setTimeout(resolve, 3))
    most = Math.max(most, process.memoryUsage().external)
  }
  console.log(Math.round(most / 2 ** 20))
`

test('buffers that die old do not pile up', () => {
  expect(outputOf(lingering, true)).toBeLessThan(110)
}, 60_000)
