import { expect, it } from 'vitest'
import { environmentSettings, resolveConfig } from './config.ts'

const definition = {
  environmentPrefix: 'ECHO',
  aliases: { brokers: 'bootstrap.servers' },
  keys: { loud: { type: 'boolean', default: 'false', documentation: '' } },
} as const

const resolve = (environment: Record<string, string>) =>
  resolveConfig(definition, environmentSettings(definition, environment))

it('parses values by type, with units, aliases and defaults', () => {
  expect(
    resolve({ ECHO_LOUD: 'TRUE', ECHO_IDLE_TIMEOUT_MS: '2s', ECHO_BROKERS: 'a:1' }),
  ).toMatchObject({
    loud: true,
    'idle.timeout.ms': 2000,
    'bootstrap.servers': 'a:1',
    listeners: 'http://127.0.0.1:0',
  })
})

it.each(['', '*', 'a,*', 'My_app , naru-sql.kafka.svc.,', '10.0.0.7,[::1]'])(
  'accepts the allowed hosts "%s"',
  (hosts) => {
    expect(resolve({ ECHO_ALLOWED_HOSTS: hosts })['allowed.hosts']).toBe(hosts)
  },
)

it('ignores variables that are meant for clients', () => {
  expect(resolve({ ECHO_URL: 'x', ECHO_PORT: 'tcp://10.0.0.1:80', HOME: '/' })).toEqual(resolve({}))
})

it.each([
  [{ ECHO_LOUT: 'true' }, 'Unknown key lout (environment variable ECHO_LOUT)'],
  [{ ECHO_CONSTRUCTOR: '1' }, 'Unknown key constructor'],
  [{ ECHO_MAX_CONNECTIONS: '0' }, 'must be at least 1'],
  [{ ECHO_ALLOWED_HOSTS: 'a,b.example:80' }, 'without a scheme, port or pattern'],
  [{ ECHO_ALLOWED_HOSTS: 'https://a.example' }, 'without a scheme, port or pattern'],
  [{ ECHO_ALLOWED_HOSTS: '*.example' }, 'without a scheme, port or pattern'],
  [{ ECHO_ALLOWED_HOSTS: 'a b' }, 'without a scheme, port or pattern'],
  [{ ECHO_LISTENERS: 'ftp://a:1' }, 'https://host:port'],
  [{ ECHO_LISTENERS: 'http://a:99999' }, 'http://host:port'],
])('rejects %o', (environment, message) => {
  expect(() => resolve(environment)).toThrow(message)
})
