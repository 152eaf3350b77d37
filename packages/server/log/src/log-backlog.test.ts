// The writes that a log has queued for its derived files must not delay other work without limit.

import { expect, it } from 'vitest'
import { readSnapshots } from './snapshot-loader.ts'
import { config, LogEnvironment } from './testing/log-environment.ts'

const name = 'a-0'
/** The files of a roll then take about 600 ms, as they do on an overloaded machine. */
const operationMs = 20

async function setup(): Promise<LogEnvironment> {
  const env = new LogEnvironment(1)
  await env.open()
  env.create(name, 'ack', 0)
  await env.settle()
  return env
}

function slowDown(env: LogEnvironment): void {
  env.disk.delay = () => operationMs
}

async function durationOf(env: LogEnvironment, work: Promise<unknown>): Promise<number> {
  const startMs = env.clock.monotonic()
  await env.clock.drive(work)
  return env.clock.monotonic() - startMs
}

function appendSegments(env: LogEnvironment, count: number): void {
  for (let index = 0; index < count; index++) {
    env.append(name)
    env.log(name).roll()
  }
}

it.each([
  { limit: 'age', limits: { segmentMs: 100 } },
  { limit: 'size', limits: { segmentBytes: 1 } },
])('a log rolls by $limit no faster than its disk stores the files', async ({ limits }) => {
  const env = await setup()
  const log = env.log(name)
  log.config = { ...config, ...limits }
  slowDown(env)
  for (let count = 0; count < 300; count++) {
    env.append(name)
    await env.clock.drive(env.clock.sleep(200))
  }
  expect(log.segments.length).toBeGreaterThan(50)
  expect(await durationOf(env, log.storage.waitForIdle(log))).toBeLessThan(5_000)

  const { length } = log.segments
  env.append(name)
  expect(log.segments).toHaveLength(length + 1)
  await env.close()
  await env.open()
  expect(await env.audit()).toEqual([])
})

it('the deletion of a log does not wait for the queued files of its rolls', async () => {
  const env = await setup()
  const log = env.log(name)
  env.disk.delay = (_, path) => (path.endsWith('.tmp') ? operationMs : 0)
  appendSegments(env, 50)
  await env.waitForConfirmation()
  expect(await durationOf(env, env.directory.deleteLog(log))).toBeLessThan(1_000)
})

it('the deletion of a log does not wait for that of its segments', async () => {
  const env = await setup()
  const log = env.log(name)
  appendSegments(env, 50)
  await env.clock.drive(log.storage.waitForIdle(log))
  await env.idle()
  slowDown(env)
  env.advanceStartOffset(name, Number(log.logEndOffset))
  await env.until(() => log.durableStartOffset === log.logEndOffset)
  expect(await durationOf(env, env.directory.deleteLog(log))).toBeLessThan(1_000)
  await env.settle()
  expect(env.directory.offline).toBeUndefined()
})

it('a stored snapshot is read without waiting for later ones', async () => {
  const env = await setup()
  const log = env.log(name)
  appendSegments(env, 1)
  const offset = log.logEndOffset
  await env.clock.drive(log.storage.waitForIdle(log))
  slowDown(env)
  appendSegments(env, 10)
  const first = readSnapshots(log, offset).next()
  expect(await durationOf(env, first)).toBeLessThan(1_000)
  expect((await first).value).toMatchObject({ offset })
  const last = await env.clock.drive(readSnapshots(log, log.logEndOffset).next())
  expect(last.value).toMatchObject({ offset: log.logEndOffset })
})
