import { parseProperties } from '@naru/model'
import { describe, expect, it } from 'vitest'
import { resolveConfig } from './config.ts'

const keys = [
  'ssl.keystore.location=k',
  'ssl.truststore.location=t',
  'sasl.enabled.mechanisms=PLAIN',
]
const quorum = 'controller.quorum.voters=1@host:9292'
const parse = (...lines: string[]) => resolveConfig(parseProperties(lines.join('\n'), 'test'))

it('secures gRPC and HTTP like the client listener, unless they are mapped', () => {
  const lines = [
    ...keys,
    'listeners=PLAINTEXT://:1,SASL_SSL://:2',
    'naru.client.listener.name=sasl_ssl',
    'listener.name.sasl_ssl.sasl.enabled.mechanisms=SCRAM-SHA-512',
    'naru.grpc.listeners=:3',
    'naru.http.listeners=:4',
  ]
  const inherited = { usesTls: true, mechanisms: ['SCRAM-SHA-512'] }
  const { listeners } = parse(...lines).security
  expect([listeners.get('GRPC'), listeners.get('HTTP')]).toMatchObject([inherited, inherited])
  const mapped = parse(...lines, 'listener.security.protocol.map=HTTP:PLAINTEXT')
  expect([...mapped.security.listeners.keys()]).toEqual(['SASL_SSL', 'GRPC'])
})

it('prefers the key of the mechanism, then of the listener, and reports unused prefixes', () => {
  const config = parse(
    ...keys,
    'listeners=SASL_PLAINTEXT://:1',
    'sasl.jaas.config=global',
    'listener.name.sasl_plaintext.sasl.jaas.config=listener',
    'listener.name.sasl_plaintext.plain.sasl.jaas.config=mechanism',
    'listener.name.other.sasl.jaas.config=unused',
  )
  const { setting } = config.security.listeners.get('SASL_PLAINTEXT')!
  expect(setting('sasl.jaas.config', 'PLAIN').text).toBe('mechanism')
  expect(setting('sasl.jaas.config', 'OAUTHBEARER').text).toBe('listener')
  expect(config.ignoredKeys).toEqual(['listener.name.other.sasl.jaas.config'])
})

it('applies the unprefixed ssl.client.auth to SSL only, and always verifies peers', () => {
  const map = 'listener.security.protocol.map=CONTROLLER:SSL'
  const lines = [
    'listeners=SSL://:1,SASL_SSL://:2',
    'ssl.client.auth=requested',
    'inter.broker.listener.name=SSL',
  ]
  const { listeners } = parse(...keys, ...lines, quorum, map).security
  const modes = [...listeners.values()].map(({ clientAuth }) => clientAuth)
  expect(modes).toEqual(['requested', 'none', 'required'])
})

describe('an unnamed port beside two listeners', () => {
  const lines = [
    ...keys,
    'listeners=A://:1,B://:2',
    'inter.broker.listener.name=A',
    'listener.security.protocol.map=A:SASL_SSL,B:SASL_SSL',
    'sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512,OAUTHBEARER',
    'naru.grpc.listeners=:3',
  ]

  it.each([
    ['', 'ssl.client.auth', 'required'],
    ['', 'ssl.keystore.location', 'other'],
    ['', 'ssl.truststore.location', 'other'],
    ['', 'ssl.enabled.protocols', 'TLSv1.3'],
    ['', 'ssl.principal.mapping.rules', 'RULE:^.*$/a/'],
    ['', 'sasl.enabled.mechanisms', 'PLAIN'],
    ['plain.', 'sasl.jaas.config', 'secret'],
    ['oauthbearer.', 'sasl.oauthbearer.expected.audience', 'other'],
  ])('is rejected if they differ in %s%s, unless it has its own value', (mechanism, key, value) => {
    const override = (name: string) => `listener.name.${name}.${mechanism}${key}=${value}`
    expect(() => parse(...lines, override('b'))).toThrow(
      expect.objectContaining({
        message: expect.stringContaining(
          `The security of the GRPC port is ambiguous: listeners A and B differ in ${key}`,
        ),
        hint: expect.stringContaining('Set naru.client.listener.name to one of A, B'),
      }),
    )
    expect(() => parse(...lines, override('b'), override('grpc'))).not.toThrow()
  })

  it.each([
    'listener.name.a.sasl.enabled.mechanisms=OAUTHBEARER,PLAIN,SCRAM-SHA-512',
    'listener.name.a.scram-sha-512.sasl.jaas.config=login',
  ])('is accepted with %s, which no client notices', (line) => {
    expect(parse(...lines, line).security.listeners.get('GRPC')?.protocol).toBe('SASL_SSL')
  })
})

it.each([
  [
    [...keys, 'listeners=PLAINTEXT://:1,SSL://:2', 'naru.http.listeners=:3'],
    'HTTP port is ambiguous',
  ],
  [[...keys, 'listeners=SASL_SSL://:1,SSL://:2'], 'inter-broker listener is ambiguous'],
  [['naru.client.listener.name=A'], 'must name a listener (PLAINTEXT), got A'],
  [['listeners=A://:1,C://:2', 'controller.listener.names=B,C', quorum], 'must include B'],
  [
    [
      ...keys,
      'listeners=HTTP://:1',
      'listener.security.protocol.map=HTTP:SSL',
      'naru.http.listeners=:2',
    ],
    'name of the HTTP port',
  ],
  [
    ['listeners=A://:1', 'listener.security.protocol.map=A:SSL,a:PLAINTEXT'],
    'Listener A must have one protocol in listener.security.protocol.map, got SSL and PLAINTEXT',
  ],
  [['listeners=SSL://:1'], 'requires ssl.keystore.location'],
  [['listeners=SSL://:1', 'ssl.keystore.key=k', 'ssl.client.auth=required'], 'ssl.truststore'],
  [['listeners=SASL_PLAINTEXT://:1', 'sasl.enabled.mechanisms=GSSAPI'], 'got "GSSAPI"'],
  [[...keys, 'listeners=SSL://:1,INSIDE://:2'], 'Listener INSIDE must be in'],
  [[...keys, 'listeners=SSL://:1', quorum], 'Listener CONTROLLER must be in'],
  [
    [
      ...keys,
      quorum,
      'listener.security.protocol.map=CONTROLLER:SASL_SSL',
      'sasl.mechanism.controller.protocol=OAUTHBEARER',
    ],
    'must use PLAIN or SCRAM',
  ],
  [[...keys, 'listeners=SSL://:1', 'listener.name.ssl.ssl.client.auth=yes'], 'must be one of'],
])('rejects %j', (lines, message) => expect(() => parse(...lines)).toThrow(message))
