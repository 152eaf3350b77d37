import { EventEmitter } from 'node:events'
import { AssertionError, silentLogger } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { expect, it, vi } from 'vitest'
import { QueryRunner } from './query-runner.ts'

it.each([
  [new Error('outage'), true],
  [new AssertionError('broken'), false],
])('after %s, a query shows as ERROR and restarts: %s', async (error, restarts) => {
  const clock = new SimulatedClock()
  const start = vi.fn(() => Promise.reject(error))
  const create = () => Object.assign(new EventEmitter(), { start, resume() {}, close() {} })
  const context = { clock, logger: silentLogger }
  const dependencies = { context, applications: { create }, compile: () => ({}) }
  const runner = new QueryRunner(dependencies as never, { id: 'Q' } as never, 'q')
  await clock.drive(clock.sleep(120_000))
  expect(runner.state).toBe('ERROR')
  expect(runner.errors.at(-1)?.errorMessage).toBe(error.message)
  expect(start.mock.calls.length > 1).toBe(restarts)
  await runner.stop()
})
