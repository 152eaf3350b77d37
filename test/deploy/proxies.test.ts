// Runs deploy/proxies in front of stand-ins for brokers, which record the calls that reach them.
// The fault matrix in test/examples runs the same files with a real cluster.
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import * as grpc from '@grpc/grpc-js'
import { TcpProxy } from '@naru/fakes'
import type { KeyPair } from '@naru/platform/tls'
import { HealthImplementation } from 'grpc-health-check'
import { beforeAll, describe, expect, it } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { installTraefik, type ProxyName, proxyNames, startProxy } from '../support/grpc-proxies.ts'
import { TestPki } from '../support/test-pki.ts'

const path = '/test.Echo/Echo'
const encode = (text: string) => Buffer.from(text)
const largeTrailer = '~'.repeat(8 << 10)
const setups = proxyNames.flatMap((name) => ['plain', 'tls'].map((mode) => [name, mode] as const))

beforeAll(async () => void (await installTraefik()))

/** Responds to each message with its length, except to the commands `fail` and `crash`. */
async function startBackend(stack: AsyncDisposableStack, keys: KeyPair | undefined) {
  const server = stack.adopt(new grpc.Server(), (started) => started.forceShutdown())
  const received: string[] = []
  const echo = (call: grpc.ServerDuplexStream<string, string>) => {
    call.on('end', () => received.includes('crash') || call.end())
    call.on('data', (text: string) => {
      received.push(text)
      const metadata = grpc.Metadata.fromHttp2Headers({ large: largeTrailer })
      if (text === 'fail') call.emit('error', { code: grpc.status.NOT_FOUND, metadata })
      else if (text === 'crash') relay.reset()
      else call.write(String(text.length))
    })
  }
  server.register(path, echo, encode, String, 'bidi')
  new HealthImplementation({ '': 'SERVING' }).addToServer(server)
  const credentials = keys
    ? grpc.ServerCredentials.createSsl(null, [
        { private_key: encode(keys.key), cert_chain: encode(keys.cert) },
      ])
    : grpc.ServerCredentials.createInsecure()
  const port = await promisify(server.bindAsync.bind(server))('127.0.0.1:0', credentials)
  const relay = stack.use(await TcpProxy.start({ host: '127.0.0.1', port }))
  return { server, relay, received }
}

async function start(name: ProxyName, mode: string, firstKeys = (pki: TestPki) => pki.broker) {
  await using stack = new AsyncDisposableStack()
  const pki = mode === 'tls' ? stack.use(new TestPki()) : undefined
  const first = await startBackend(stack, pki && firstKeys(pki))
  const backends = [first]
  while (backends.length < 3) backends.push(await startBackend(stack, pki?.broker))
  const ports = backends.map(({ relay }) => relay.port)
  const { port } = stack.use(await startProxy(name, ports, pki))
  const { createSsl, createInsecure } = grpc.credentials
  const client = new grpc.Client(
    `localhost:${port}`,
    pki ? createSsl(encode(pki.authority.cert)) : createInsecure(),
  )
  stack.defer(() => client.close())
  const open = (options: grpc.CallOptions = {}) => {
    const stream = client.makeBidiStreamRequest(path, encode, String, options)
    const ended = new Promise<grpc.StatusObject>((resolve) => stream.on('status', resolve))
    return Object.assign(stream.on('error', () => {}).resume(), { ended })
  }
  const call = (messages: readonly string[], options?: grpc.CallOptions) => {
    const stream = open(options)
    for (const message of messages) stream.write(message)
    return stream.end().ended
  }
  /** Resolves after so many successes in a row that no failing broker can be in use. */
  const untilReliable = () =>
    eventually('40 calls in a row succeed', async () => {
      for (let count = 0; count < 40; count++) {
        const { code } = await call(['hello'], { deadline: Date.now() + 3_000 })
        if (code !== grpc.status.OK) return undefined
      }
      return true
    })
  return Object.assign(stack.move(), { first, backends, open, call, untilReliable })
}

describe.each(setups)('%s, %s', (name, mode) => {
  it('passes a stream of 20 MiB, and 8 KiB of trailers with and without a response', async () => {
    await using proxy = await start(name, mode)
    const large = Array.from({ length: 10 }, () => 'x'.repeat(2 << 20))
    expect(await proxy.call(large)).toMatchObject({ code: grpc.status.OK })
    for (const messages of [['fail'], ['hello', 'fail']]) {
      const { code, metadata } = await proxy.call(messages)
      expect([code, ...metadata.get('large')]).toEqual([grpc.status.NOT_FOUND, largeTrailer])
    }
  })

  it('does not replay a call whose broker fails before it responds', async () => {
    await using proxy = await start(name, mode)
    expect((await proxy.call(['crash'])).code).not.toBe(grpc.status.OK)
    expect(proxy.backends.flatMap(({ received }) => received)).toEqual(['crash'])
  })

  it('avoids a frozen broker, returns to it, and avoids it when it is dead', async () => {
    await using proxy = await start(name, mode)
    const { relay, server, received } = proxy.first
    relay.upstream.block()
    await proxy.untilReliable()
    relay.upstream.heal()
    await eventually('the broker gets calls again', async () => {
      await proxy.call(['again'])
      return received.includes('again') || undefined
    })
    server.forceShutdown()
    await proxy.untilReliable()
  })
})

it.each(proxyNames)('%s sends nothing to a broker with an untrusted certificate', async (name) => {
  const forge = (pki: TestPki) => pki.issue('broker', { issuer: pki.foreignAuthority() })
  await using proxy = await start(name, 'tls', forge)
  await proxy.untilReliable()
  expect(proxy.first.received).toEqual([])
})

it.concurrent.each(setups)('%s, %s keeps a stream open beyond 60 seconds', async (name, mode) => {
  await using proxy = await start(name, mode)
  const stream = proxy.open()
  stream.write('early')
  await once(stream, 'data')
  await sleep(62_000)
  expect(await stream.end('late').ended).toMatchObject({ code: grpc.status.OK })
  expect(proxy.backends.flatMap(({ received }) => received)).toEqual(['early', 'late'])
})
