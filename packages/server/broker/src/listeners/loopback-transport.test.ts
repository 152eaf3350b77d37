import type { Address, ByteSocket } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { expect, it } from 'vitest'
import { loopbackTransport } from './loopback-transport.ts'

it('connects in-process to every local address and over the network to other brokers', async () => {
  const dialed: Address[] = []
  const accepted: ByteSocket[] = []
  const remoteSocket = {} as ByteSocket
  const localAddresses = [
    { host: 'localhost', port: 9092 },
    { host: 'broker-1', port: 19092 },
  ]
  const { connect } = loopbackTransport({
    transport: {
      connect: async (address) => {
        dialed.push(address)
        return remoteSocket
      },
    },
    clock: new SimulatedClock(),
    localAddresses,
    accept: (socket) => accepted.push(socket),
  })
  for (const address of localAddresses) expect(await connect(address, 1_000)).not.toBe(remoteSocket)
  expect(accepted.map(({ remote }) => remote)).toEqual(localAddresses)
  expect(dialed).toEqual([])
  const other = { host: 'broker-2', port: 19092 }
  expect(await connect(other, 1_000)).toBe(remoteSocket)
  expect(dialed).toEqual([other])
})
