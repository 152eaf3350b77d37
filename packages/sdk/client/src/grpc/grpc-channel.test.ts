import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { expect, it, onTestFinished, vi } from 'vitest'
import { openChannel } from './grpc-channel.ts'

it('connects to the broker itself, although the environment names a proxy', async () => {
  const reached = Promise.withResolvers<string>()
  const listen = async (name: string) => {
    const server = createServer((socket) => {
      reached.resolve(name)
      socket.destroy()
    })
    onTestFinished(() => void server.close())
    await once(server.listen(0, '127.0.0.1'), 'listening')
    return (server.address() as AddressInfo).port
  }
  vi.stubEnv('grpc_proxy', `http://127.0.0.1:${await listen('proxy')}`)
  vi.stubEnv('no_grpc_proxy', 'example.test')
  onTestFinished(() => void vi.unstubAllEnvs())
  const client = await openChannel({ host: '127.0.0.1', port: await listen('broker') }, undefined)
  onTestFinished(() => client.close())
  client.getChannel().getConnectivityState(true)
  expect(await reached.promise).toBe('broker')
})
