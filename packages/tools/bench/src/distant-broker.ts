import { once } from 'node:events'
import net from 'node:net'
import { launchTemporaryCluster } from '@naru/launcher'
import { executable } from './executable.ts'

/** Starts a broker behind a proxy that delays every byte. Returns the proxy's address. */
export async function startDistantBroker(
  stack: AsyncDisposableStack,
  roundTripMs: number,
): Promise<string> {
  const forward = (from: net.Socket, to: net.Socket) => {
    from.on('data', (bytes) => setTimeout(() => to.write(bytes), roundTripMs / 2))
    from.on('close', () => setTimeout(() => to.destroy(), roundTripMs / 2))
    from.on('error', () => {})
  }
  const proxy = stack.use(net.createServer({ noDelay: true }).listen(0, '127.0.0.1'))
  await once(proxy, 'listening')
  const address = `127.0.0.1:${(proxy.address() as net.AddressInfo).port}`
  const settingsOf = () => [`advertised.listeners=PLAINTEXT://${address}`]
  const cluster = stack.use(await launchTemporaryCluster({ executable, brokers: 1, settingsOf }))
  const port = Number(cluster.bootstrap.split(':')[1])
  proxy.on('connection', (client) => {
    const broker = net.connect({ host: 'localhost', port, noDelay: true })
    forward(client, broker)
    forward(broker, client)
  })
  return address
}
