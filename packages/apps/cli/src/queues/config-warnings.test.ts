import { expect, it } from 'vitest'
import { backoffWarning } from './config-warnings.ts'

it('warns of a backoff above its maximum', () => {
  const warningOf = (initialMs?: string, maxMs?: string) =>
    backoffWarning({
      'naru.share.retry.backoff.ms': initialMs,
      'naru.share.retry.backoff.max.ms': maxMs,
    })
  expect(warningOf('300000', '60000')).toContain('300000 ms is limited to 60000 ms')
  expect(warningOf('60000', '60000')).toBeUndefined()
  expect(warningOf()).toBeUndefined()
})
