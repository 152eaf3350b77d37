// The effect of a broker's V8 flags and buffer collector on the memory of a real process.
import { execFileSync } from 'node:child_process'
import { throughputFlags } from '@naru/runtime/v8-flags'
import { expect, test } from 'vitest'

const collector = new URL(
  '../../packages/common/runtime/src/garbage-collection.ts',
  import.meta.url,
)

/**
 * Runs `work` in a child process and returns the number it prints. `end()` prints the count of full
 * GCs since `begin()`.
 */
function outputOf(work: string, isTuned: boolean): number {
  const program = `
    import { createConnection, createServer } from 'node:net'
    import { PerformanceObserver, constants } from 'node:perf_hooks'
    import { startBufferCollector } from '${collector}'
    startBufferCollector()
    let full = 0
    const observer = new PerformanceObserver((list) => {
      for (const { detail } of list.getEntries()) full += Number(detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR)
    })
    const begin = () => observer.observe({ entryTypes: ['gc'] })
    const end = () => setImmediate(() => console.log(full))
    ${work}
  `
  const output = execFileSync(process.execPath, [
    ...(isTuned ? throughputFlags : []),
    '--input-type=module',
    '-e',
    program,
  ])
  return Number(output.toString())
}

/**
 * Sends 2 GB over loopback; Node allocates a buffer for each read. A tuned process has up to six
 * full GCs at any volume, so the volume must cause many more in an untuned one.
 */
const receiving = `
  begin()
  const server = createServer((socket) => socket.resume()).listen(0, () => {
    const socket = createConnection(server.address().port)
    const piece = Buffer.alloc(1 << 20)
    let left = 2000
    const write = () => {
      while (left-- > 0) if (!socket.write(piece)) return socket.once('drain', write)
      socket.end(() => server.close(end))
    }
    write()
  })
`

test('short-lived buffers trigger fewer full GCs', () => {
  expect(outputOf(receiving, true)).toBeLessThan(outputOf(receiving, false))
})

/** Retains 200 MB, then allocates 800 MB of medium-lived objects. */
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

test('a large heap is collected before it reaches a multiple of its live size', () => {
  expect(outputOf(aging, true)).toBeGreaterThan(0)
})

/** Cycles 600 MB through a queue of 100 MB, like a slow disk, and prints peak external memory. */
const queued = `
  const queue = []
  let peak = 0
  for (let i = 0; i < 600; i++) {
    queue[i % 100] = Buffer.allocUnsafeSlow(1 << 20)
    await new Promise((resolve) => setTimeout(resolve, 10))
    peak = Math.max(peak, process.memoryUsage().external)
  }
  console.log(Math.round(peak / 2 ** 20))
`

test('buffers that have outlived young collections are collected', () => {
  expect(outputOf(queued, true)).toBeLessThan(300)
})

/** Keeps a 20 MB working set alive across young GCs and prints the peak young generation size. */
const workingSet = `
  const { getHeapSpaceStatistics } = await import('node:v8')
  const recent = []
  let peak = 0
  for (let i = 0; i < 400_000; i++) {
    recent[i % 20_000] = new Array(128).fill(0.5)
    if (i % 100 !== 0) continue
    await new Promise(setImmediate)
    peak = Math.max(peak, getHeapSpaceStatistics().find((space) => space.space_name === 'new_space').space_size)
  }
  console.log(Math.round(peak / 2 ** 20))
`

test('the young generation does not grow with the working set', () => {
  expect(outputOf(workingSet, false)).toBeGreaterThan(40)
  expect(outputOf(workingSet, true)).toBeLessThan(40)
})

/** Allocates a short-lived 256 KiB buffer every millisecond and prints peak external memory. */
const shortLived = `
  let peak = 0
  for (let i = 0; i < 1_500; i++) {
    Buffer.allocUnsafeSlow(256 << 10)
    await new Promise((resolve) => setTimeout(resolve, 1))
    peak = Math.max(peak, process.memoryUsage().external)
  }
  console.log(Math.round(peak / 2 ** 20))
`

test('large short-lived buffers do not accumulate', () => {
  expect(outputOf(shortLived, true)).toBeLessThan(90)
})

/**
 * As above, but each buffer survives 12 MB of allocation and is promoted, like batches queued for a
 * slow disk.
 */
const promoted = `
  // V8 does not collect a heap of less than 8 MB incrementally. A broker has more.
  globalThis.kept = Array.from({ length: 20 }, () => new Array(1 << 17).fill(0.5))
  const recent = []
  let peak = 0
  for (let i = 0; i < 1_000; i++) {
    recent[i % 48] = Buffer.allocUnsafeSlow(256 << 10)
    for (let k = 0; k < 800; k++) globalThis.garbage = new Array(128).fill(0.5)
    await new Promise((resolve) => setTimeout(resolve, 3))
    peak = Math.max(peak, process.memoryUsage().external)
  }
  console.log(Math.round(peak / 2 ** 20))
`

test('promoted buffers do not accumulate', () => {
  expect(outputOf(promoted, true)).toBeLessThan(110)
})
