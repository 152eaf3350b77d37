import { DecodeError } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { int16, string } from '@naru/protocol'
import { expect, it, vi } from 'vitest'
import { defineOperation } from './broker-operation.ts'
import { BrokerOperations, type PeerCalls } from './broker-operations.ts'

const length = defineOperation({ name: 'length', request: string, response: int16, timeoutMs: 50 })

/** Broker 1, whose only peer is broker 2. */
function setUp() {
  const clock = new SimulatedClock()
  const callPeer = vi.fn<PeerCalls['callPeer']>(async (_, { operation, payload }) =>
    remote.dispatch(operation, payload),
  )
  const local = new BrokerOperations({ nodeId: 1, clock, peers: { callPeer } })
  const remote: BrokerOperations = new BrokerOperations({ nodeId: 2, clock, peers: { callPeer } })
  return { clock, callPeer, local, remote }
}

it('sends the name and the bare request to a peer, and decodes its response', async () => {
  const { callPeer, local, remote } = setUp()
  remote.register(length, async (text) => text.length)
  expect(await local.call(2, length, 'abc')).toBe(3)
  const payload = Buffer.from('04616263', 'hex')
  expect(callPeer.mock.calls).toEqual([[2, { operation: 'length', payload, timeoutMs: 50 }]])
})

it('serves a call to the local broker without the link, under the same timeout', async () => {
  const { clock, callPeer, local } = setUp()
  local.register(length, async (text) => (text === 'hang' ? new Promise(() => {}) : text.length))
  expect(await local.call(1, length, 'ab')).toBe(2)
  expect(await clock.drive(local.call(1, length, 'hang'))).toBeUndefined()
  expect(callPeer).not.toHaveBeenCalled()
})

it.each([1, 2])('has no response from broker %i before it registers a handler', async (nodeId) => {
  expect(await setUp().local.call(nodeId, length, 'a')).toBeUndefined()
})

it('ignores a malformed response and rejects a malformed request', async () => {
  const { callPeer, local } = setUp()
  callPeer.mockResolvedValue(Buffer.alloc(1))
  expect(await local.call(2, length, 'a')).toBeUndefined()
  local.register(length, async () => 0)
  await expect(local.dispatch('length', Buffer.from([9]))).rejects.toThrow(DecodeError)
})

it('rejects a second handler for a name', () => {
  const { local } = setUp()
  local.register(length, async () => 0)
  expect(() => local.register(length, async () => 1)).toThrow('length is already registered')
})
