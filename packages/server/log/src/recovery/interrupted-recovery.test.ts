// Recovery may be interrupted at any step, so the state it acts on must be durable.
import { expect, it } from 'vitest'
import { LogEnvironment } from '../testing/log-environment.ts'

const seeds = Array.from({ length: 30 }, (_, index) => index + 1)
const temporary = '/data/naru-checkpoint.tmp'

/** Crashes before the rename of a checkpoint with a higher log start offset is durable. */
async function setupUnsyncedCheckpoint(seed: number): Promise<LogEnvironment> {
  const env = new LogEnvironment(seed)
  await env.open()
  env.create('a-0', 'ack', 0)
  await env.settle()
  for (let i = 0; i < 80; i++) {
    env.append('a-0')
    await env.run(4)
  }
  await env.waitForConfirmation()
  await env.idle()
  env.mayFail = true
  let isRenamed = false
  env.disk.fault = (operation, path) => {
    if (operation === 'rename' && path === temporary) isRenamed = true
    return isRenamed && operation === 'sync' && path === '/data' ? 'EIO' : undefined
  }
  env.expireAll('a-0')
  await env.until(() => env.offline !== undefined)
  env.crash()
  return env
}

it.each(seeds)('the checkpoint read by recovery survives a power loss (seed %i)', async (seed) => {
  const env = await setupUnsyncedCheckpoint(seed)
  let hasRecovered = false
  env.disk.fault = (operation, path) => {
    hasRecovered ||= operation === 'remove' && path === temporary
    return undefined
  }
  env.beginStartup()
  await env.until(() => hasRecovered)
  env.losePower()
  env.disk.fault = () => undefined
  await env.open()
  expect(await env.audit()).toEqual([])
})
