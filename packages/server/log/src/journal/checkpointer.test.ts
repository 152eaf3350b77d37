// The logs change while a checkpoint is paused between two of them.
import { expect, it, vi } from 'vitest'
import { Flusher } from '../flusher.ts'
import { LogEnvironment } from '../testing/log-environment.ts'

/** Appends to both logs, and starts a checkpoint that pauses after the first until `resume`. */
async function pauseCheckpoint(): Promise<{ env: LogEnvironment; resume: () => Promise<void> }> {
  const large = 1 << 20
  const env = new LogEnvironment(1, {
    journal: { fileCount: 3, fileBytes: large, maxFileBytes: large, maxFileCount: 3 },
    maxDirtyBytes: { ack: large, async: large, never: large },
    minInPlaceBytes: large,
  })
  const resumed = Promise.withResolvers<void>()
  let steps = Number.NEGATIVE_INFINITY
  env.overrides = { slicer: { shouldYield: () => steps++ === 1, yield: () => resumed.promise } }
  await env.open()
  for (const name of ['a-0', 'a-1']) {
    env.create(name, 'ack', 0)
    await env.settle()
  }
  for (const name of ['a-0', 'a-1']) env.append(name)
  await env.waitForConfirmation()
  steps = 0
  const checkpoint = env.directory.checkpoint().catch(() => {})
  await env.until(() => steps === 2)
  const resume = () => {
    resumed.resolve()
    return env.clock.drive(checkpoint)
  }
  return { env, resume }
}

it('recovery replays the rounds that a log flushed after its entry was encoded', async () => {
  const { env, resume } = await pauseCheckpoint()
  await env.idle()
  await resume()
  env.losePower()
  await env.open()
  expect(env.log('a-0').logEndOffset).toBeGreaterThan(0n)
  expect(await env.audit()).toEqual([])
})

it('a checkpoint is discarded if a flush fails while it is being encoded', async () => {
  const { env, resume } = await pauseCheckpoint()
  env.mayFail = true
  env.disk.fault = (operation, path) =>
    operation === 'sync' && path.includes('/a-1/') ? 'EIO' : undefined
  await env.idle()
  expect(env.offline).toBeDefined()
  await resume()
  env.losePower()
  env.disk.fault = () => undefined
  env.mayFail = false
  await env.open()
  expect(await env.audit()).toEqual([])
})

it('a checkpoint is abandoned if a log that it has yet to encode fails to be deleted', async () => {
  const { env, resume } = await pauseCheckpoint()
  env.mayFail = true
  env.disk.fault = (operation) => (operation === 'rename' ? 'EIO' : undefined)
  await expect(env.clock.drive(env.directory.deleteLog(env.log('a-1')))).rejects.toThrow()
  expect(env.offline).toBeDefined()
  using recoveryPointOf = vi.spyOn(Flusher.prototype, 'recoveryPointOf')
  await resume()
  expect(recoveryPointOf).not.toHaveBeenCalled()
})
