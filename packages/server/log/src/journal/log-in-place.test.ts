// Large appends are written to their segments before they are recorded in the journal.
import { expect, it } from 'vitest'
import { LogEnvironment } from '../testing/log-environment.ts'

const journal = { fileCount: 3, fileBytes: 16 << 10, maxFileBytes: 16 << 10, maxFileCount: 3 }
const neverFlush = { ack: 1 << 20, async: 1 << 20, never: 1 << 20 }
const minInPlaceBytes = 2_000
const seeds = [1, 2, 3, 4, 5, 6]

async function setup(seed: number): Promise<LogEnvironment> {
  const env = new LogEnvironment(seed, { journal, maxDirtyBytes: neverFlush, minInPlaceBytes })
  await env.open()
  env.create('a-0', 'ack', 0)
  await env.settle()
  return env
}

async function append(env: LogEnvironment, ...sizes: readonly number[]): Promise<void> {
  for (const valueBytes of sizes) env.append('a-0', { valueBytes })
  await env.waitForConfirmation()
}

async function auditAfterPowerLoss(env: LogEnvironment): Promise<string[]> {
  env.losePower()
  await env.open()
  return env.audit()
}

it.each(seeds)(
  'in-place writes between journaled appends survive a power loss, seed %i',
  async (seed) => {
    const env = await setup(seed)
    await append(env, 10)
    await append(env, 5_000, 5_000, 5_000)
    await append(env, 10)
    expect(await auditAfterPowerLoss(env)).toEqual([])
  },
)

it.each(seeds)(
  'recovery does not overwrite an in-place write with truncated records, seed %i',
  async (seed) => {
    const env = await setup(seed)
    await append(env, 10)
    await append(env, 10)
    env.truncate('a-0', 0)
    await env.settle()
    await append(env, 5_000)
    expect(await auditAfterPowerLoss(env)).toEqual([])
  },
)

it.each(seeds)(
  'recovery does not overwrite an in-place write with records truncated in a previous run, seed %i',
  async (seed) => {
    const env = await setup(seed)
    await env.clock.drive(env.directory.checkpoint())
    for (let i = 0; i < 4; i++) await append(env, 500)
    env.truncate('a-0', 0)
    await env.settle()
    await append(env, 10)
    env.crash()
    await env.open()
    env.append('a-0', { records: [{ key: 'large', value: 'x'.repeat(minInPlaceBytes) }] })
    await env.waitForConfirmation()
    expect(await auditAfterPowerLoss(env)).toEqual([])
  },
)

it('in-place writes do not grow the journal', async () => {
  const env = await setup(1)
  await append(env, 200_000)
  const { clock, disk } = env
  const names = await clock.drive(disk.list('/data/.journal'))
  const files = names.map((name) => clock.drive(disk.stat(`/data/.journal/${name}`)))
  const sizes = (await Promise.all(files)).map((stat) => stat?.sizeBytes)
  expect(sizes).toEqual(Array(journal.fileCount).fill(journal.fileBytes))
})
