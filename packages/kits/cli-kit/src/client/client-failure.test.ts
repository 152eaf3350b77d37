import { ScalingError } from '@naru/scaling/error'
import { expect, it } from 'vitest'
import { clientFailure } from './client-failure.ts'

it('keeps the reason, message and hint of a rejected plan', () => {
  const error = new ScalingError('PLAN_REJECTED', 'Too few brokers', { hint: 'Add a broker' })
  const context = { operation: 'rebalance', bootstrap: { text: 'a:1', source: 'the default' } }
  expect(clientFailure(error, context)).toMatchObject({
    name: 'Failure',
    reason: 'PLAN_REJECTED',
    message: 'Too few brokers',
    hint: 'Add a broker',
    exitCode: 1,
  })
})
