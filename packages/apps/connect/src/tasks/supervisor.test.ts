import { ConnectError, RetriableError } from '@naru/connect-api'
import { describe, expect, it } from 'vitest'
import { testPlanner } from '../testing/planner.ts'
import { restartDelayMs } from './supervisor.ts'

async function delays(config: Record<string, string>, error: Error) {
  const { settings } = await testPlanner().plan({
    name: 'a',
    'connector.class': 'TestSource',
    ...config,
  })
  return [0, 1, 2000].map((attempt) => restartDelayMs(settings, error, attempt))
}

describe('task restarts', () => {
  const [transient, permanent] = [new RetriableError('down'), new ConnectError('denied')]

  it.each([
    [{}, transient, [500, 1000, 30_000]],
    [{}, new RetriableError('busy', { retryAfterMs: 9000 }), [9000, 9000, 30_000]],
    [{}, permanent, [undefined, undefined, undefined]],
    [{ 'errors.task.restart.policy': 'always' }, permanent, [500, 1000, 30_000]],
    [{ 'errors.task.restart.policy': 'never' }, transient, [undefined, undefined, undefined]],
    [{ 'errors.task.restart.max.attempts': '1' }, transient, [500, undefined, undefined]],
  ])('follow the policy %j for %s', async (config, error, expected) => {
    expect(await delays(config, error)).toEqual(expected)
  })
})
