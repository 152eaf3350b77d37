// Tests flush scheduling.
import { dirname } from 'node:path'
import { expect, it } from 'vitest'
import { LogEnvironment } from './testing/log-environment.ts'

const large = 1 << 20
const journal = { fileCount: 3, fileBytes: large, maxFileBytes: large, maxFileCount: 3 }
const maxDirtyBytes = { ack: large, async: large, never: large }

/** Returns a live set of the directories whose segments get fsynced. */
function trackFlushes(env: LogEnvironment): Set<string> {
  const flushed = new Set<string>()
  env.disk.delay = (operation, path) => {
    if (operation === 'sync' && path.endsWith('.log')) flushed.add(dirname(path))
    return 0
  }
  return flushed
}

it('flushes of equally loaded logs are staggered', async () => {
  const sizes = { journal: { ...journal, checkpointBytes: 256 << 10 }, maxDirtyBytes }
  const env = new LogEnvironment(1, { ...sizes, minInPlaceBytes: large })
  await env.open()
  const names = ['a-0', 'a-1', 'a-2', 'a-3', 'a-4', 'a-5']
  for (const name of names) env.create(name, 'ack', 0)
  await env.settle()
  const flushed = trackFlushes(env)
  const flushesPerRound: number[] = []
  for (let round = 0; round < 200; round++) {
    for (const name of names) env.append(name)
    await env.waitForConfirmation()
    flushesPerRound.push(flushed.size)
    flushed.clear()
  }
  expect(Math.max(...flushesPerRound)).toBeLessThanOrEqual(names.length / 2)
  expect(flushesPerRound.reduce((sum, count) => sum + count)).toBeGreaterThan(3 * names.length)
})

it('a small number of logs is flushed frequently to keep each flush small', async () => {
  const fileBytes = 8 * large
  const sizes = { ...journal, fileBytes, maxFileBytes: fileBytes, checkpointBytes: large }
  const env = new LogEnvironment(1, { journal: sizes, maxDirtyBytes, minInPlaceBytes: large })
  await env.open()
  const names = ['a-0', 'a-1', 'a-2']
  for (const name of names) env.create(name, 'ack', 0)
  await env.settle()
  const flushed = trackFlushes(env)
  let flushes = 0
  // Each round writes at least 4 KiB to the journal.
  for (let round = 0; round < 100; round++) {
    for (const name of names) env.append(name)
    await env.waitForConfirmation()
    flushes += flushed.size
    flushed.clear()
  }
  expect(flushes).toBeGreaterThan(15)
})

const quarter = 256 << 10

it.each([
  ['of equal files', { fileCount: 3, fileBytes: quarter, maxFileBytes: quarter, maxFileCount: 12 }],
  ['that grows', { fileCount: 3, fileBytes: quarter, maxFileBytes: large, maxFileCount: 6 }],
])('many logs are flushed before a journal %s is full', async (_, journal) => {
  const sizes = { journal: { ...journal, checkpointBytes: 256 << 10 }, maxDirtyBytes }
  const env = new LogEnvironment(1, { ...sizes, minInPlaceBytes: large })
  await env.open()
  const names = Array.from({ length: 800 }, (_, index) => `a-${index}`)
  for (const name of names) env.create(name, 'ack', 0)
  await env.settle()
  const flushed = trackFlushes(env)
  let maxFlushesPerRound = 0
  for (let round = 0; round < 300; round++) {
    // Write to all logs first, then to only a few.
    const candidates = round < 150 ? names : names.slice(0, 10)
    const written = candidates.slice((round * 40) % candidates.length).slice(0, 40)
    for (const name of written) env.append(name)
    const logs = written.map((name) => env.log(name))
    await env.until(() => logs.every((log) => log.confirmedOffset === log.logEndOffset), 50_000)
    maxFlushesPerRound = Math.max(maxFlushesPerRound, flushed.size)
    flushed.clear()
  }
  expect(maxFlushesPerRound).toBeLessThan(names.length / 4)
})
