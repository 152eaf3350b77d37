import { silentLogger } from '@naru/base'
import { expect, it, vi } from 'vitest'
import { LogEnvironment } from './testing/log-environment.ts'

it('logs and counts exactly the truncations that discard records', async () => {
  const env = new LogEnvironment(1)
  const logged = vi.fn()
  const onTruncated = vi.fn()
  env.overrides = { logger: { ...silentLogger, info: logged, warn: logged }, onTruncated }
  await env.open()
  env.create('a-0', 'ack', 0)
  await env.settle()
  const { clock, directory } = env
  const log = env.log('a-0')
  const append = async () => {
    env.append('a-0')
    await env.waitForConfirmation()
    return log.logEndOffset
  }
  const middle = await append()
  const end = await append()

  await clock.drive(directory.truncate(log, end))
  await clock.drive(directory.replay(log))
  await clock.drive(directory.truncate(log, middle))
  await clock.drive(directory.truncateFullyAndStartAt(log, 5_000n))
  await clock.drive(directory.truncateFullyAndStartAt(log, 6_000n))

  const lines = logged.mock.calls.filter(([event]) => event === 'log-truncated')
  expect(lines.map(([, fields]) => fields)).toMatchObject([
    { log: 'a-0', firstDiscardedOffset: middle, previousEndOffset: end, endOffset: middle },
    { log: 'a-0', firstDiscardedOffset: 0n, previousEndOffset: middle, endOffset: 5_000n },
  ])
  expect(onTruncated.mock.calls).toEqual([['tail'], ['reset']])
})
