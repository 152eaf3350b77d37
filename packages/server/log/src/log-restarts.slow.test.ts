// Tests when recovery may defer flushing.
import { expect, it } from 'vitest'
import { LogEnvironment } from './testing/log-environment.ts'

const large = 1 << 20
const sizes = {
  journal: { fileCount: 12, fileBytes: large, maxFileBytes: large, maxFileCount: 12 },
  maxDirtyBytes: { ack: large, async: large, never: large },
  minInPlaceBytes: large,
}
const names = ['a-0', 'b-0', 'c-0']

async function appendToAll(env: LogEnvironment): Promise<void> {
  for (const name of names) env.append(name)
  await env.waitForConfirmation()
}

/** Starts counting segment fsyncs. */
function countFlushes(env: LogEnvironment): () => number {
  let count = 0
  env.disk.onOperation = (operation, path) => {
    if (operation === 'sync' && path.endsWith('.log')) count++
  }
  return () => count
}

async function setup(): Promise<LogEnvironment> {
  const env = new LogEnvironment(1, sizes)
  await env.open()
  for (const name of names) env.create(name, 'ack', 0)
  await env.settle()
  await env.clock.drive(env.directory.checkpoint())
  return env
}

it('crash recovery defers flushing the replayed records', async () => {
  const env = await setup()
  await appendToAll(env)
  env.crash()
  const flushes = countFlushes(env)
  await env.open()
  expect(flushes()).toBe(0)
  await env.idle()
  expect(flushes()).toBe(names.length)
  env.losePower()
  await env.open()
  expect(await env.audit()).toEqual([])
})

it('repeated restarts without a flush lose no records', async () => {
  const env = await setup()
  const flushes = countFlushes(env)
  const flushed: number[] = []
  for (let incarnation = 0; incarnation < 12; incarnation++) {
    await appendToAll(env)
    if (incarnation % 2 === 0) env.crash()
    else env.losePower()
    await env.open()
    flushed.push(flushes())
  }
  // The checkpoint lists at most eight previous runs.
  expect(flushed.slice(0, 8)).toEqual(Array(8).fill(0))
  expect(flushed.at(-1)).toBeGreaterThanOrEqual(names.length)
  expect(await env.audit()).toEqual([])
})
