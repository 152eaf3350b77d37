import { existsSync } from 'node:fs'
import { appendFile, mkdir, readdir, readFile, rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { RawConfig, SourceConnector } from '@naru/connect-api'
import { SourceDriver } from '@naru/connect-api/testing'
import { connectors } from '@naru/connector-ftp'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { checkSourceContract } from './contract.ts'
import { startOpenSsh } from './servers/openssh.ts'
import { startVsftpd } from './servers/vsftpd.ts'

let vsftpd: Awaited<ReturnType<typeof startVsftpd>>
let openSsh: Awaited<ReturnType<typeof startOpenSsh>>
let certificate: string

beforeAll(async () => {
  vsftpd = await startVsftpd()
  openSsh = await startOpenSsh()
  certificate = await readFile(vsftpd.certificate, 'utf8')
})

afterAll(async () => {
  await vsftpd?.[Symbol.asyncDispose]()
  await openSsh?.[Symbol.asyncDispose]()
})

const ftpOf = (mode: string) => () => ({
  server: vsftpd,
  connector: connectors[0] as SourceConnector,
  config: {
    'ftp.host': '127.0.0.1',
    'ftp.port': String(vsftpd.port),
    'ftp.password': vsftpd.password,
    'ftp.security.mode': mode,
    'ssl.truststore.certificates': certificate,
  },
})

const protocols = {
  FTP: ftpOf('none'),
  FTPS: ftpOf('explicit'),
  SFTP: () => ({
    server: openSsh,
    connector: connectors[1] as SourceConnector,
    config: {
      'sftp.host': '127.0.0.1',
      'sftp.port': String(openSsh.port),
      'sftp.username': openSsh.user,
      'sftp.private.key': openSsh.privateKey,
      'sftp.host.key': openSsh.hostKey,
    },
  }),
}

type Protocol = keyof typeof protocols

let directoryCount = 0

/** Creates an input directory, with `done` in it. */
async function setUp(protocol: Protocol, more: RawConfig = {}) {
  const { server, connector, config: connection } = protocols[protocol]()
  const input = `in ${directoryCount++}`
  const local = (name: string) => join(server.root, input, name)
  await mkdir(local('done'), { recursive: true })
  const config = {
    ...connection,
    'kafka.topic': 'files',
    'input.path': input,
    'finished.path': `${input}/done`,
    'empty.poll.wait.ms': '50',
    'file.minimum.age.ms': '0',
    ...more,
  }
  return { server, connector, config, local, source: new SourceDriver(connector, config) }
}

async function valuesOf(source: SourceDriver, count: number) {
  return (await source.read(count)).map(({ value }) => value.value)
}

const lines = Array.from({ length: 20_000 }, (_, index) => `${index} é`.padEnd(1000))

describe.each(['FTP', 'FTPS', 'SFTP'] as const)('%s', (protocol) => {
  it('resumes a file in which the server died, and then moves it', async () => {
    const { server, local, ...rest } = await setUp(protocol, { 'cleanup.policy': 'MOVE' })
    await using source = rest.source
    await writeFile(local('large é.txt'), lines.join('\n'))
    const values = await valuesOf(source, 1)
    await server.kill()
    const readAll = async () => {
      while (existsSync(local('large é.txt')))
        values.push(...(await source.next())!.records.map(({ value }) => value.value))
    }
    await expect(readAll()).rejects.toMatchObject({ name: 'RetriableError' })
    await source.commit()
    await source.stop()
    await server.start()
    await readAll()
    expect(values.join('\n') === lines.join('\n')).toBe(true)
    expect(await readdir(local('done'))).toEqual(['large é.txt'])
  })

  it('tails a file, and starts over when it is replaced', async () => {
    const { local, ...rest } = await setUp(protocol, { 'file.tail': 'true' })
    await using source = rest.source
    await writeFile(local('log'), 'one\ntw')
    expect(await valuesOf(source, 1)).toEqual(['one'])
    await appendFile(local('log'), 'o\n')
    expect(await valuesOf(source, 1)).toEqual(['two'])
    await writeFile(local('.new'), `${lines.slice(0, 2000).join('\n')}\n`)
    await rename(local('.new'), local('log'))
    expect((await valuesOf(source, 1))[0]).toBe(lines[0])
  })

  it('deletes a committed file', async () => {
    const { local, ...rest } = await setUp(protocol, { 'cleanup.policy': 'delete' })
    await using source = rest.source
    await writeFile(local('a.csv'), 'x,y\n')
    expect(await valuesOf(source, 1)).toEqual([{ column01: 'x', column02: 'y' }])
    while (existsSync(local('a.csv'))) await source.next()
  })
})

it.each<[Protocol, RawConfig, string, string]>([
  ['FTPS', { 'ftp.password': 'wrong' }, '530', 'Check ftp.username, ftp.password'],
  ['FTPS', { 'ssl.truststore.certificates': '' }, 'self-signed', 'ssl.truststore.certificates'],
  ['FTP', { 'input.path': 'missing' }, 'Listing missing failed', 'Check input.path'],
  ['SFTP', { 'input.path': 'missing' }, 'Listing missing failed', 'Check input.path'],
  ['SFTP', { 'sftp.private.key': '', 'sftp.password': 'wrong' }, 'authentication', 'sftp.password'],
  ['SFTP', { 'sftp.host.key': '' }, 'is not trusted: SHA256:', 'sftp.host.key'],
  ['SFTP', { 'sftp.host.key': `SHA256:${'A'.repeat(43)}` }, 'is not trusted', 'sftp.host.key'],
])('explains the failure of %s with %o', async (protocol, config, message, hint) => {
  await using source = (await setUp(protocol, config)).source
  await expect(source.next()).rejects.toMatchObject({
    name: 'ConnectError',
    message: expect.stringContaining(message),
    hint: expect.stringContaining(hint),
  })
})

it.concurrent.each([
  ['FTPS', 'moved', { 'cleanup.policy': 'move' }],
  ['SFTP', 'tailed', { 'file.tail': 'true' }],
] as const)('%s reads %s files exactly once under faults', async (protocol, kind, more) => {
  const { server, connector, config, local } = await setUp(protocol, more)
  await checkSourceContract({
    config: { ...config, 'connector.class': connector.name, 'kafka.topic': kind },
    guarantee: 'exactly-once',
    topic: kind,
    async write(ids) {
      const text = ids.map((id) => `{"id":${id}}\n`).join('')
      if (kind === 'tailed') return appendFile(local('events.json'), text)
      const hasRoom = async () => (await readdir(local(''))).length < 20 || undefined
      await eventually('the connector keeps up', hasRoom)
      await writeFile(local(`.${ids[0]}`), text)
      await rename(local(`.${ids[0]}`), local(`${ids[0]}.json`))
    },
    idOf: (value) => value.id,
    server,
  })
})
