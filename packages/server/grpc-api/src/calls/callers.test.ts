import { expect, it, vi } from 'vitest'
import { type CallerPorts, Callers } from './callers.ts'

function setUp() {
  const callers = new Callers({ cluster: {} } as CallerPorts, {
    maxActive: 3,
    maxActivePerAddress: 2,
    maxIdle: 1,
  })
  return (principal: string, clientAddress = 'a') =>
    callers.acquire({ principal, clientAddress, clientId: '', listener: 'L', isForwarded: false })
}

it('active callers are limited per address and in total', () => {
  const acquire = setUp()
  const [first, second] = [acquire('1')!, acquire('2')!]
  expect(acquire('1')?.caller).toBe(first.caller)
  expect(acquire('3')).toBeUndefined()
  expect(acquire('3', 'b')).toBeDefined()
  expect(acquire('4', 'c')).toBeUndefined()
  second.release()
  expect(acquire('3')).toBeDefined()
})

it('closes the least recently used idle caller, and never an active one', () => {
  const acquire = setUp()
  const leases = [acquire('1')!, acquire('2')!, acquire('3', 'b')!]
  const closes = leases.map(({ caller }) => vi.spyOn(caller, 'close'))
  acquire('1')
  for (const { release } of leases) release()
  expect(closes.map(({ mock }) => mock.calls.length)).toEqual([0, 1, 0])
  expect(acquire('3', 'b')?.caller).toBe(leases[2]?.caller)
})
