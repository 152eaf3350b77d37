import { once } from 'node:events'
import net from 'node:net'
import { createSecureContext } from 'node:tls'
import type { MessageStream } from '@naru/base'
import { systemClock } from '@naru/platform'
import { issueCertificate, TlsAcceptor } from '@naru/platform/tls'
import { expect, it, onTestFinished, vi } from 'vitest'
import { createGrpcNetwork } from './index.ts'
import type { PeerSecurity } from './peer-security.ts'

const host = '127.0.0.1'
const until = (condition: () => unknown) =>
  vi.waitUntil(condition, { timeout: 10_000, interval: 5 })

function withTls(): PeerSecurity {
  const authority = issueCertificate({ commonName: 'authority' })
  const context = { ...issueCertificate({ commonName: 'broker' }, authority), ca: authority.cert }
  const options = { context, alpn: 'h2', timeoutMs: 10_000, onRejected() {} }
  const acceptor = new TlsAcceptor({ ...options, clientAuth: 'required' })
  return { tls: { acceptor, context: createSecureContext(context), checkHostname: false } }
}

/** A proxy for one connection. `allow` sets how many more bytes may pass in each direction. */
async function startProxy(port: number) {
  const valves: ((bytes: number) => void)[] = []
  const forward = (source: net.Socket, target: net.Socket) => {
    let held = Buffer.alloc(0)
    let allowedBytes = Number.POSITIVE_INFINITY
    const allow = (bytes: number) => {
      const part = held.subarray(0, bytes)
      held = held.subarray(part.length)
      allowedBytes = bytes - part.length
      target.write(part)
    }
    valves.push(allow)
    source.on('error', () => {}).on('close', () => target.destroy())
    source.on('data', (chunk: Buffer) => {
      held = Buffer.concat([held, chunk])
      allow(allowedBytes)
    })
  }
  const server = net.createServer((near) => {
    const far = net.connect(port, host)
    forward(near, far)
    forward(far, near)
  })
  await once(server.listen(0, host), 'listening')
  onTestFinished(() => void server.close())
  return {
    port: (server.address() as net.AddressInfo).port,
    allow(bytes: number) {
      for (const valve of valves) valve(bytes)
    },
  }
}

it.each([
  ['without TLS', () => ({})],
  ['with TLS', withTls],
])('counts the bytes of an incomplete message on both ends, %s', async (_, security) => {
  const network = createGrpcNetwork(systemClock, security())
  const streams: MessageStream[] = []
  let messages = 0
  let closes = 0
  const greet = (stream: MessageStream) => {
    streams.push(stream)
    stream.handle({ message: () => messages++, drain() {}, close: () => closes++ })
    stream.send({})
  }
  const server = await network.listen({ host, port: 0 }, greet)
  onTestFinished(() => server.close())
  const proxy = await startProxy(server.address.port)
  greet(network.open({ host, port: proxy.port }, 'peer'))
  await until(() => messages === 2)

  proxy.allow(0)
  for (const stream of streams) stream.send({ calls: [{ payload: Buffer.alloc(200_000) }] })
  for (let step = 0; step < 5; step++) {
    const before = streams.map(({ receivedBytes }) => Number(receivedBytes))
    // Less than an HTTP/2 frame or a TLS record.
    proxy.allow(1_000)
    await until(() => before.every((bytes, end) => Number(streams[end]?.receivedBytes) > bytes))
  }
  expect(messages).toBe(2)
  proxy.allow(Number.POSITIVE_INFINITY)
  await until(() => messages === 4)

  const before = streams.map(({ receivedBytes }) => Number(receivedBytes))
  await server.close()
  await until(() => closes === 2)
  for (const [end, bytes] of before.entries())
    expect(streams[end]?.receivedBytes).toBeGreaterThanOrEqual(bytes)
})
