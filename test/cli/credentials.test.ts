// Where the commands send the password of a remote cluster's profile.
import { once } from 'node:events'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { loadAllCommands } from '@naru/cli-kit/program'
import { afterAll, beforeEach, describe, expect, it } from 'vitest'
import { sections } from '../../packages/apps/cli/src/program.ts'
import {
  basicAuth,
  clientProperties,
  connectAs,
  startAclBroker,
  superUser,
} from '../support/acl-broker.ts'
import { useCommandHost } from '../support/command-host/index.ts'
import { naru } from '../support/naru.ts'

const hostedNaru = useCommandHost()
const resources = new AsyncDisposableStack()
afterAll(() => resources.disposeAsync())
const directory = resources.use(mkdtempDisposableSync(join(tmpdir(), 'naru-credentials-'))).path

function write(name: string, ...lines: string[]): string {
  writeFileSync(join(directory, name), lines.join('\n'))
  return join(directory, name)
}

/** Records the credentials of each request, and redirects it. */
async function startServer(location: string) {
  const received = new Set<string | undefined>()
  const server = createServer(({ headers }, response) => {
    received.add(headers.authorization)
    response.writeHead(307, { location, connection: 'close' }).end('{}')
  })
  await once(resources.use(server).listen(0, '127.0.0.1'), 'listening')
  return { received, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` }
}

const unlisted = await startServer('/')
const service = await startServer(unlisted.url)
const bootstrap = resources.use(await startAclBroker([])).addresses.SASL_PLAINTEXT
const client = resources.use(await connectAs(superUser, bootstrap))
await client.admin.createTopic('t')
// The value refers to schema 1.
await client.producer().send({ topic: 't', value: Buffer.from([0, 0, 0, 0, 1, 0]) })

const settings = [...clientProperties(superUser), `bootstrap.servers=${bootstrap},kafka.invalid`]
const keys = ['schema.registry.url', 'naru.connect.url', 'naru.mirror.url', 'naru.sql.url']
const withoutUrls = write('bare.properties', ...settings)
const withUrls = write(
  'full.properties',
  ...settings,
  ...keys.map((key) => `${key}=${service.url}`),
)
const variables = ['SCHEMA_REGISTRY_URL', 'CONNECT_URL', 'MIRROR_URL', 'NARU_SQL_URL']
const leftovers = Object.fromEntries(variables.map((name) => [name, unlisted.url]))

const schema = write('a.avsc', '"int"')
const connector = write('c.properties', 'name=c', 'connector.class=Datagen')
/** The arguments of the commands for which a word in place of each required one is not enough. */
const argumentsOf: Readonly<Record<string, string>> = {
  'connect create': connector,
  'connect validate': connector,
  'sql shell': '-e SHOW',
  'schema register': `s ${schema}`,
  'schema check': `s ${schema}`,
  'schema import': write(
    'archive.json',
    JSON.stringify({ apiVersion: 'naru/v1', kind: 'SchemaArchive', subjects: [], versions: [] }),
  ),
  'schema get': 's',
  produce: 't --schema latest',
  consume: 't -o start -n 1',
  apply: `-f ${write('schemas.yaml', 'apiVersion: naru/v1', 'schemas: {}')}`,
  diff: `-f ${write('connectors.yaml', 'apiVersion: naru/v1', 'connectors: {}')}`,
}

const commands = (await loadAllCommands(Object.values(sections))).flatMap(([path, command]) => {
  const { options, registeredArguments } = command
  const urlFlags = options
    // `--from` names an object store, which has credentials of its own.
    .filter(({ flags, long }) => flags.endsWith('<url>') && long !== '--from')
    .map(({ long }) => `${long}`)
  if (urlFlags.length === 0 || !options.some(({ long }) => long === '--profile')) return []
  const required = argumentsOf[path]?.split(' ') ?? [
    ...registeredArguments.filter((argument) => argument.required).map(() => 'x'),
    ...options.filter(({ mandatory }) => mandatory).map(({ long }) => `${long}=x`),
  ]
  const yes = options.some(({ long }) => long === '--yes') ? ['--yes'] : []
  return { path, urlFlags, args: [...path.split(' '), ...required, ...yes] }
})

beforeEach(() => {
  unlisted.received.clear()
  service.received.clear()
})

describe.each(commands)('naru $path', ({ path, args, urlFlags }) => {
  const run = (file: string, env = {}, flags: string[] = []) =>
    (path === 'produce' ? naru : hostedNaru)([...args, ...flags], {
      env: { ...env, NARU_COMMAND_CONFIG: file },
    })

  it("sends the password to the profile's URL, despite variables and redirects", async () => {
    const { stderr } = await run(withUrls, leftovers)
    expect([...service.received], stderr).toEqual([basicAuth(superUser).authorization])
    expect([...unlisted.received]).toEqual([])
  })

  it('rejects a URL that the profile does not name', async () => {
    const flags = urlFlags.map((flag) => `${flag}=${unlisted.url}`)
    for (const { stderr } of [await run(withoutUrls, leftovers), await run(withUrls, {}, flags)])
      expect(stderr).toContain(`must list ${unlisted.url}`)
    expect([...unlisted.received]).toEqual([])
  })

  it('has no default URL for a remote cluster', async () => {
    const { stderr } = await run(withoutUrls)
    // These two do without their services.
    const expected = { consume: /^$|add --registry/, export: /omitted the schemas/ }[path]
    expect(stderr).toMatch(expected ?? /--\w+ is required, because the cluster/)
  })
})

it.each([
  'topic list -b other.invalid',
  'registry start --set bootstrap.servers=other.invalid:9092',
  'kafka-tool kafka-topics --list --bootstrap-server other.invalid:9092',
])('naru %s rejects brokers that the profile does not name', async (line) => {
  const { stdout, stderr } = await naru(line.split(' '), { env: { NARU_COMMAND_CONFIG: withUrls } })
  expect(stdout + stderr).toContain('must list other.invalid:9092')
})
