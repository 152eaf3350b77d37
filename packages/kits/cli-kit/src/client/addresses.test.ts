import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, beforeEach, expect, it, vi } from 'vitest'
import { bootstrapOf, findServiceUrl } from './addresses.ts'

const directory = mkdtempDisposableSync(join(tmpdir(), 'naru-addresses-'))
const commandConfig = join(directory.path, 'client.properties')
const local = 'http://localhost:1'
const echo = { flag: '--url', property: 'echo.url', variables: ['ECHO_URL'], local }
const login = 'security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nsasl.username=a\nsasl.password=b'
const remote = 'bootstrap.servers=a.example:9092,b.example:9092'
const write = (...lines: string[]) => writeFileSync(commandConfig, lines.join('\n'))

beforeEach(() => {
  for (const name of ['NARU_PROFILE', 'NARU_BOOTSTRAP', 'KAFKA_BOOTSTRAP_SERVERS'])
    vi.stubEnv(name, '')
  vi.stubEnv('NARU_COMMAND_CONFIG', commandConfig)
})
afterEach(() => vi.unstubAllEnvs())
afterAll(() => directory.remove())

it.each([
  ['localhost,127.0.0.2:1,[::1]:2', local],
  ['localhost:9092,a.example:9092', undefined],
  ['localhost.example:9092', undefined],
  ['127.0.0.1.example:9092', undefined],
  ['', undefined],
])('with credentials for the brokers "%s", the default URL is %s', (servers, url) => {
  write(login, `bootstrap.servers=${servers}`)
  expect(findServiceUrl(echo, undefined, {})).toBe(url)
  write(login)
  vi.stubEnv('NARU_BOOTSTRAP', servers)
  expect(findServiceUrl(echo, undefined, {})).toBe(url)
})

it('has the default URL without settings, but not through a tunnel to remote brokers', () => {
  write()
  expect(findServiceUrl(echo, undefined, {})).toBe(local)
  write(login, remote)
  expect(findServiceUrl(echo, undefined, { commandConfig, bootstrap: 'localhost' })).toBeUndefined()
})

it("prefers a file's URL to a variable, and rejects another scheme, host or port", () => {
  write(login, remote, 'echo.url=https://a.example')
  vi.stubEnv('ECHO_URL', local)
  expect(findServiceUrl(echo, undefined, {})).toBe('https://a.example')
  for (const url of ['http://a.example', 'https://a.example:1', `https://a.example,${local}`])
    expect(() => findServiceUrl(echo, url, {})).toThrow('would receive its credentials')
  for (const url of ['https://A.example:443/', 'https://own:login@c.example'])
    expect(findServiceUrl(echo, url, {})).toBe(url)
})

it('accepts other brokers only beside a flag for the file, or without credentials', () => {
  write(login, remote)
  expect(bootstrapOf({ bootstrap: 'B.example' }).text).toBe('B.example')
  const bootstrap = 'a.example,c.example'
  expect(() => bootstrapOf({ bootstrap })).toThrow('must list c.example:9092')
  expect(bootstrapOf({ bootstrap, commandConfig }).text).toBe(bootstrap)
  write(remote)
  expect(bootstrapOf({ bootstrap }).text).toBe(bootstrap)
})
