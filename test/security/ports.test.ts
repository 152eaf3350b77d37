// Generated listener configs, compared with a model of the guide's rules and probed on sockets.
import { once } from 'node:events'
import http2 from 'node:http2'
import net from 'node:net'
import tls from 'node:tls'
import { type Logger, silentLogger } from '@naru/base'
import { resolveConfig } from '@naru/broker'
import { startBroker } from '@naru/broker/node'
import { leasePorts } from '@naru/launcher'
import * as fc from 'fast-check'
import { afterAll, expect, it } from 'vitest'
import { TestPki } from '../support/test-pki.ts'

const pki = new TestPki()
const stores = pki.settings
afterAll(() => pki[Symbol.dispose]())

const securities = [
  { protocol: 'PLAINTEXT', clientAuth: 'none', mechanisms: [] },
  { protocol: 'SSL', clientAuth: 'none', mechanisms: [] },
  { protocol: 'SSL', clientAuth: 'required', mechanisms: [] },
  { protocol: 'SASL_PLAINTEXT', clientAuth: 'none', mechanisms: ['PLAIN'] },
  { protocol: 'SASL_SSL', clientAuth: 'none', mechanisms: ['PLAIN'] },
  { protocol: 'SASL_SSL', clientAuth: 'none', mechanisms: ['SCRAM-SHA-512'] },
]
type Security = (typeof securities)[number]

/** Each name has a fixed port, at its index. */
const portNames = ['A', 'B', 'C', 'GRPC/A', 'GRPC/B', 'GRPC/C', 'GRPC', 'HTTP', 'QUORUM', 'SPARE']

const anySecurity = fc.constantFrom(...securities)
const optional = <T>(value: fc.Arbitrary<T>, freq: number) =>
  fc.option(value, { nil: undefined, freq })
const setups = fc.subarray(['A', 'B', 'C'], { minLength: 1 }).chain((kafka) =>
  fc.record({
    kafka: fc.constant(kafka),
    order: fc.shuffledSubarray([...kafka, 'QUORUM', 'SPARE'], { minLength: kafka.length + 2 }),
    namedGrpc: fc.shuffledSubarray(kafka),
    client: optional(fc.constantFrom(...kafka), 2),
    interBroker: optional(fc.constantFrom(...kafka), 4),
    stated: fc.record<Record<string, Security | undefined>>({
      ...Object.fromEntries(kafka.map((name) => [name, anySecurity])),
      GRPC: optional(anySecurity, 2),
      HTTP: optional(anySecurity, 2),
      QUORUM: fc.constantFrom(securities[0], securities[2]),
      SPARE: fc.constant(securities[0]),
    }),
  }),
)
type Setup = typeof setups extends fc.Arbitrary<infer T> ? T : never

/** The security of each port by its name, or undefined if the setup is ambiguous. */
function modelOf({ kafka, namedGrpc, client, interBroker, stated }: Setup) {
  const [only, other] = new Set(kafka.map((name) => stated[name]))
  const common = other === undefined ? only : undefined
  const ports = [
    ...[...kafka, 'QUORUM'].map((name) => [name, stated[name]]),
    ...namedGrpc.map((name) => [`GRPC/${name}`, stated[name]]),
    ...['GRPC', 'HTTP'].map((name) => [name, stated[name] ?? (client ? stated[client] : common)]),
  ]
  const isClear = (interBroker ?? common) && ports.every(([, security]) => security)
  return isClear ? (Object.fromEntries(ports) as Record<string, Security>) : undefined
}

function configOf(setup: Setup, basePort: number) {
  const at = (name: string) => `127.0.0.1:${basePort + portNames.indexOf(name)}`
  const stated = [...setup.order, 'GRPC', 'HTTP'].flatMap((name) => {
    const security = setup.stated[name]
    return security ? { name, ...security } : []
  })
  const named = setup.namedGrpc.map((name) => `${name}://${at(`GRPC/${name}`)}`)
  const settings: Record<string, string> = {
    ...stores,
    'log.dirs': `${pki.directory}/${basePort}`,
    listeners: setup.order.map((name) => `${name}://${at(name)}`).join(),
    'listener.security.protocol.map': stated.map((each) => `${each.name}:${each.protocol}`).join(),
    'controller.listener.names': 'QUORUM,SPARE',
    'controller.quorum.voters': `1@${at('QUORUM')}`,
    'inter.broker.listener.name': setup.interBroker ?? '',
    'naru.client.listener.name': setup.client ?? '',
    'naru.grpc.listeners': [...named, at('GRPC')].join(),
    'naru.http.listeners': at('HTTP'),
  }
  for (const { name, clientAuth, mechanisms } of stated) {
    const prefix = `listener.name.${name.toLowerCase()}`
    settings[`${prefix}.ssl.client.auth`] = clientAuth
    if (mechanisms.length > 0) settings[`${prefix}.sasl.enabled.mechanisms`] = mechanisms.join()
  }
  return resolveConfig(
    Object.entries(settings).map(([name, value]) => ({ name, value, where: 'test' })),
  )
}

it('gives each port the security of its listener, in any order, or rejects the config', async () => {
  const property = fc.property(setups, (setup) => {
    const expected = modelOf(setup)
    for (const order of [setup.order, setup.order.toReversed()]) {
      const resolve = () => {
        const { ports, listeners } = configOf({ ...setup, order }, 1_000).security
        const entries = ports.map(({ name, address, protocol }) => {
          const { clientAuth = 'none', mechanisms = [] } = listeners.get(name) ?? {}
          return [portNames[address.port - 1_000], { protocol, clientAuth, mechanisms }]
        })
        return Object.fromEntries(entries)
      }
      if (expected === undefined) expect(resolve).toThrow('is ambiguous')
      else expect(resolve()).toEqual(expected)
    }
  })
  await fc.assert(property, { numRuns: 300 })
})

/** Resolves with whether the port serves one anonymous request of its protocol. */
async function request(name: string, socket: net.Socket): Promise<boolean> {
  if (name === 'HTTP') {
    socket.write('GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n')
    return String(await once(socket, 'data')).startsWith('HTTP/1.1 200')
  }
  if (name.length === 1) {
    // Metadata v1 for all topics, with the correlation id 7.
    socket.write(Buffer.from('0000000e0003000100000007ffffffffffff', 'hex'))
    const [response] = await once(socket, 'data')
    return response.toString('hex', 4, 8) === '00000007'
  }
  const session = http2.connect('http://localhost', { createConnection: () => socket })
  const call = session
    .on('error', () => {})
    .request({
      ':method': 'POST',
      ':path': '/naru.v1.MetadataService/ListTopics',
      'content-type': 'application/grpc',
    })
  const [headers] = await once(call.on('error', () => {}).end(Buffer.alloc(5)), 'response')
  // The internal port authenticates connections, so even UNIMPLEMENTED shows that it admits us.
  return name === 'QUORUM' || headers['grpc-status'] === undefined
}

async function isServed(name: string, port: number, usesTls: boolean): Promise<boolean> {
  const options = { host: '127.0.0.1', port, ca: pki.authority.cert, ALPNProtocols: ['h2'] }
  const socket: net.Socket = usesTls ? tls.connect(options) : net.connect(options)
  const closed = once(
    socket.on('error', () => {}),
    'close',
  ).then(() => false)
  const result = await Promise.race([request(name, socket), closed]).catch(() => false)
  socket.destroy()
  return result
}

async function speaksTls(port: number): Promise<boolean> {
  const socket = tls.connect({ host: '127.0.0.1', port, ca: pki.authority.cert })
  const result = await once(
    socket.on('error', () => {}),
    'secureConnect',
  ).catch(() => undefined)
  socket.destroy()
  return result !== undefined
}

it('serves a caller without credentials only where the config says so', async () => {
  const sample = setups.filter(
    (setup) => setup.namedGrpc.length > 1 && modelOf(setup) !== undefined,
  )
  const property = fc.property(sample, async (setup) => {
    using lease = await leasePorts(portNames.length)
    const { basePort } = lease
    const logged: unknown[] = []
    const logger: Logger = {
      ...silentLogger,
      info: (event, fields) => void (event === 'port-security' && logged.push(fields)),
    }
    const config = configOf(setup, basePort)
    await using _broker = await startBroker({ config, logger, onFatal: console.error })
    for (const [name, security] of Object.entries(modelOf(setup) ?? {})) {
      const port = basePort + portNames.indexOf(name)
      const [plain, encrypted] = [
        await isServed(name, port, false),
        await isServed(name, port, true),
      ]
      expect({ name, plain, encrypted, usesTls: await speaksTls(port) }).toEqual({
        name,
        usesTls: security.protocol.endsWith('SSL'),
        plain: security.protocol === 'PLAINTEXT',
        encrypted: security.protocol === 'SSL' && security.clientAuth === 'none',
      })
      const line = { listener: name, address: `127.0.0.1:${port}`, ...security }
      expect(logged).toContainEqual(expect.objectContaining(line))
    }
  })
  await fc.assert(property, { numRuns: 12, endOnFailure: true })
}, 120_000)
