import { expect, it } from 'vitest'
import { LogEnvironment } from './testing/log-environment.ts'

it('close waits for an in-flight snapshot of derived state', async () => {
  for (let seed = 1; seed <= 20; seed++) {
    const env = new LogEnvironment(seed)
    await env.open()
    env.create('a-0', 'ack', 0)
    await env.settle()
    env.append('a-0', { valueBytes: 1 })
    await env.waitForConfirmation()
    const log = env.log('a-0')
    log.roll()
    await env.close()
    const snapshot = `${String(log.logEndOffset).padStart(20, '0')}.snapshot`
    expect(await env.clock.drive(env.disk.list('/data/a-0')), `seed ${seed}`).toContain(snapshot)
  }
})
