import type { Client } from '@naru/client'
import { SimulatedClock } from '@naru/fakes'
import { expect, it, vi } from 'vitest'
import { OptionalReader, optionalTimeoutMs } from './optional-reads.ts'

function setUp() {
  const clock = new SimulatedClock()
  return { clock, reader: new OptionalReader({} as Client, clock, 'users') }
}

it('returns a denial, and tries again at the next read', async () => {
  const { reader } = setUp()
  const denial = new Error('denied')
  expect(await reader.read(() => Promise.reject(denial))).toBe(denial)
  expect(await reader.read(async () => 'ada')).toBe('ada')
})

it('waits only once for a cluster that does not respond, and notices when it does again', async () => {
  const { clock, reader } = setUp()
  const slow = vi.fn(() => clock.sleep(2 * optionalTimeoutMs))
  const timeout = new Error(`The request for users got no response in ${optionalTimeoutMs} ms`)
  expect(await clock.drive(reader.read(slow))).toEqual(timeout)
  expect(await reader.read(slow)).toEqual(timeout)
  expect(slow).toHaveBeenCalledOnce()

  await clock.drive(clock.sleep(2 * optionalTimeoutMs))
  expect(await reader.read(async () => 'ada')).toEqual(timeout)
  await clock.drive(clock.sleep(1))
  expect(await reader.read(async () => 'ada')).toBe('ada')
})
