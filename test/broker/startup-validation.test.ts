// Operator mistakes and failed disks, on a broker with the two log directories `a` and `b`.
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { crc32c, silentLogger } from '@naru/base'
import { resolveConfig } from '@naru/broker'
import { startBroker } from '@naru/broker/node'
import { supportedFeatures } from '@naru/metadata'
import { kafkaErrors } from '@naru/model'
import { nodeFileSystem, tcpTransport } from '@naru/platform'
import { apis } from '@naru/protocol'
import { afterAll, beforeAll, beforeEach, expect, it, vi } from 'vitest'
import { BrokerDriver } from '../support/broker-driver.ts'
import { snapshotTree, writeFileWithParents } from '../support/file-tree.ts'
import { batch, listOffsets, metadata } from '../support/requests.ts'

type Settings = Record<string, string>

const root = fs.mkdtempSync(join(tmpdir(), 'naru-startup-'))
const pathOf = (name: string) => join(root, 'node', name)
const logDirs = (...names: string[]) => ({ 'log.dirs': names.map(pathOf).join() })
const remove = (name: string) => fs.rmSync(pathOf(name), { recursive: true })
const read = (name: string) => fs.readFileSync(pathOf(name), 'utf8')
const setProperty = (directory: string, key: string, value: string) => {
  const file = `${directory}/meta.properties`
  writeFileWithParents(pathOf(file), read(file).replace(new RegExp(`${key}=.*`), `${key}=${value}`))
}
const partitionIn = (directory: string) => (fs.existsSync(pathOf(`${directory}/orders-0`)) ? 0 : 1)

/** Starts a broker in this process, runs `use`, and stops it. */
async function withBroker(
  settings: Settings,
  use?: (client: BrokerDriver) => Promise<void>,
  features = supportedFeatures,
) {
  const all = {
    listeners: 'PLAINTEXT://127.0.0.1:0',
    'naru.journal.file.bytes': String(1 << 20),
    ...logDirs('a', 'b'),
    ...settings,
  }
  const config = resolveConfig(
    Object.entries(all).map(([name, value]) => ({ name, value, where: 'test' })),
  )
  await using broker = await startBroker({
    config,
    features,
    logger: silentLogger,
    onFatal: (error) => {
      throw error
    },
  })
  await using client = new BrokerDriver(`127.0.0.1:${broker.listeners[0]?.port}`)
  await use?.(client)
}

async function expectRejection(settings: Settings, code: string, message: string) {
  const before = snapshotTree(pathOf(''))
  await expect(withBroker(settings)).rejects.toMatchObject({
    code,
    message: expect.stringContaining(message),
  })
  expect(snapshotTree(pathOf(''))).toEqual(before)
}

async function expectAllRecords(client: BrokerDriver) {
  await client.waitForTopic('orders', 2)
  const request = listOffsets(
    'orders',
    [0, 1].map((partitionIndex) => ({ partitionIndex, timestamp: -1n })),
  )
  const { topics } = await client.requestRaw(apis.listOffsets, 7, request)
  expect(topics[0]?.partitions.map(({ offset }) => offset)).toEqual([1n, 1n])
}

function unmount(name: string) {
  fs.renameSync(pathOf(name), pathOf('unmounted'))
  fs.mkdirSync(pathOf(`${name}/lost+found`), { recursive: true })
}

function mount(name: string) {
  remove(name)
  fs.renameSync(pathOf('unmounted'), pathOf(name))
}

function writeCheckpoint(version: number) {
  const bytes = Buffer.from(`NCK${version}....`)
  bytes.writeUInt32BE(crc32c(bytes.subarray(0, 4)), 4)
  writeFileWithParents(pathOf('b/naru-checkpoint'), bytes)
}

beforeAll(async () => {
  await withBroker({}, async (client) => {
    await client.createTopic('orders', { numPartitions: 2 })
    for (const partition of [0, 1]) await client.write('orders', batch(['x']), partition)
  })
  // A clean shutdown needs no journal or ballast, which are most of the bytes to copy and hash.
  fs.cpSync(pathOf(''), join(root, 'template'), {
    recursive: true,
    filter: (path) => !path.endsWith('.journal') && !path.endsWith('naru-ballast'),
  })
})

beforeEach(() => {
  remove('')
  fs.cpSync(join(root, 'template'), pathOf(''), { recursive: true })
})

afterAll(() => fs.rmSync(root, { recursive: true }))

it.each<[string, () => void, string, string]>([
  ['another node', () => setProperty('b', 'node.id', '7'), 'IDENTITY_MISMATCH', 'node.id 7'],
  ['another cluster', () => setProperty('b', 'cluster.id', 'x'), 'IDENTITY_MISMATCH', 'cluster x'],
  [
    'a damaged id',
    () => setProperty('b', 'directory.id', 'x'.repeat(22)),
    'IDENTITY_MISMATCH',
    'lists only',
  ],
  ['no identity', () => remove('b/meta.properties'), 'IDENTITY_MISMATCH', 'holds data'],
  ['a newer version', () => setProperty('b', 'version', '2'), 'UNSUPPORTED_DIRECTORY', 'newer'],
  ['a newer checkpoint', () => writeCheckpoint(9), 'UNSUPPORTED_DIRECTORY', 'newer'],
  ['an earlier checkpoint', () => writeCheckpoint(1), 'UNSUPPORTED_DIRECTORY', 'older format'],
  [
    'Kafka',
    () => writeFileWithParents(pathOf('c/bootstrap.checkpoint')),
    'UNSUPPORTED_DIRECTORY',
    'Apache Kafka',
  ],
  [
    'Redpanda',
    () => writeFileWithParents(pathOf('c/redpanda/controller/0_0/0-1-v1.log')),
    'UNSUPPORTED_DIRECTORY',
    'Redpanda (found redpanda/controller)',
  ],
  [
    'a symlink',
    () => fs.symlinkSync('b', pathOf('c')),
    'OVERLAPPING_DIRECTORIES',
    'same directory as',
  ],
  [
    'a clone',
    () => fs.cpSync(pathOf('b'), pathOf('c'), { recursive: true }),
    'OVERLAPPING_DIRECTORIES',
    'same directory.id',
  ],
  ['an unmounted disk', () => unmount('b'), 'DIRECTORY_MISSING', 'last seen at'],
  ['an unmounted metadata disk', () => unmount('a'), 'DIRECTORY_MISSING', 'metadata log'],
  [
    'a lost vote',
    () => writeFileWithParents(pathOf('a/__cluster_metadata/hard-state')),
    'METADATA_CORRUPT',
    'term and vote',
  ],
  ['wiped metadata', () => remove('a/__cluster_metadata'), 'DIRECTORY_MISSING', 'metadata log'],
])('rejects a directory without writing: %s', async (_, misconfigure, code, message) => {
  misconfigure()
  await expectRejection(logDirs('a', 'b', 'c'), code, message)
})

it('rejects nested and reordered directories without writing', async () => {
  await expectRejection(logDirs('a', 'b', 'b/new/c'), 'OVERLAPPING_DIRECTORIES', 'is inside')
  await expectRejection(logDirs('b', 'a'), 'DIRECTORY_MISSING', 'The metadata log is in')
})

it('rejects a voter that has lost its metadata log without writing', async () => {
  remove('a/__cluster_metadata')
  const quorum = { 'controller.quorum.voters': '1@127.0.0.1:1,2@127.0.0.1:2' }
  await expectRejection(quorum, 'DIRECTORY_MISSING', 'The metadata log is missing')
})

it('rejects a port in use without writing', async () => {
  const server = await tcpTransport.listen({ host: '127.0.0.1', port: 0 }, () => {})
  const address = `127.0.0.1:${server.address.port}`
  await expectRejection({ listeners: `PLAINTEXT://${address}` }, 'ADDRESS_IN_USE', address)
  await expectRejection({ 'naru.grpc.listeners': address }, 'ADDRESS_IN_USE', address)
  await server.close()
})

it('rejects a directory that another broker has locked', async () => {
  await withBroker({}, async () => {
    await expect(withBroker(logDirs('a', 'b', 'c'))).rejects.toMatchObject({
      code: 'DIRECTORY_LOCKED',
    })
    expect(fs.existsSync(pathOf('c'))).toBe(false)
  })
})

it('does not bootstrap a new cluster over an emptied metadata log', async () => {
  remove('a/__cluster_metadata')
  const foreign = ['snapshots', 'timeline'].map((name) => `a/__cluster_metadata/${name}/notes`)
  for (const name of foreign) writeFileWithParents(pathOf(name))
  await expectRejection({}, 'DIRECTORY_MISSING', 'metadata log')
  expect(foreign.map(read)).toEqual(['user data', 'user data'])
})

it('detects an unmounted disk from the registration when there is no manifest', async () => {
  for (const name of 'ab') remove(`${name}/naru-directories.json`)
  unmount('b')
  await expect(withBroker({})).rejects.toMatchObject({ code: 'DIRECTORY_MISSING' })
  expect(fs.readdirSync(pathOf('b'))).toEqual(['lost+found'])
  mount('b')
  await withBroker({}, expectAllRecords)
})

it('keeps the replicas of a failed disk offline across restarts until it returns', async () => {
  const offline = partitionIn('b')
  fs.renameSync(pathOf('b'), pathOf('unmounted'))
  writeFileWithParents(pathOf('b'))
  await withBroker({}, async (client) => {
    const { results } = await client.requestRaw(apis.describeLogDirs, 4, { topics: null })
    expect(results).toMatchObject([
      { logDir: pathOf('b'), errorCode: kafkaErrors.KAFKA_STORAGE_ERROR.code },
      { errorCode: 0 },
    ])
    await client.createTopic('created', { numPartitions: 2 })
  })
  await withBroker(logDirs('a'), async (client) => {
    const { topics } = await client.requestRaw(apis.metadata, 12, metadata(['orders']))
    expect(topics[0]?.partitions[offline]?.leaderId).toBe(-1)
  })
  mount('b')
  await withBroker({}, expectAllRecords)
})

it('serves the other disks when recovery fails on one', async () => {
  writeFileWithParents(pathOf('b/.journal'))
  await withBroker({}, (client) => client.write('orders', batch(['y']), partitionIn('a')))
})

it('recreates replicas on a replacement disk once the old one is declared lost', async () => {
  const partition = partitionIn('b')
  const id = /directory\.id=(.*)/.exec(read('b/meta.properties'))![1]!
  unmount('b')
  await expect(withBroker({})).rejects.toMatchObject({
    hint: expect.stringContaining(`naru.lost.directory.ids=${id}`),
  })
  await withBroker({ 'naru.lost.directory.ids': id })
  await withBroker({})
  expect(fs.existsSync(pathOf(`b/orders-${partition}`))).toBe(true)
})

it('accepts added and renamed directories', async () => {
  fs.renameSync(pathOf('b'), pathOf('renamed'))
  await withBroker(logDirs('a', 'added', 'renamed'), expectAllRecords)
})

it('rejects a log that was moved to another log directory, but ignores a copy', async () => {
  const name = `orders-${partitionIn('a')}`
  fs.renameSync(pathOf(`a/${name}`), pathOf(`b/${name}`))
  await expectRejection({}, 'DIRECTORY_MISSING', `was moved to ${pathOf(`b/${name}`)}`)
  fs.cpSync(pathOf(`b/${name}`), pathOf(`a/${name}`), { recursive: true })
  await withBroker({}, expectAllRecords)
})

it('rejects an unsupported feature level before it recovers the logs', async () => {
  const checkpoint = read('b/naru-checkpoint')
  await expect(withBroker({}, undefined, [])).rejects.toThrow('does not support the feature')
  expect(read('b/naru-checkpoint')).toBe(checkpoint)
  expect(fs.existsSync(pathOf('b/.journal'))).toBe(false)
})

it('fsyncs the parent of each directory that it creates', async () => {
  using sync = vi.spyOn(nodeFileSystem, 'syncDirectory')
  await withBroker(logDirs('new/data'))
  for (const parent of ['', 'new']) expect(sync).toHaveBeenCalledWith(pathOf(parent))
})

it('keeps a meta.properties with two cluster ids, as an upgraded directory may have', async () => {
  const text = read('a/meta.properties').replace('cluster.id=', 'cluster.id=UPGRADED\ncluster.id=')
  writeFileWithParents(pathOf('a/meta.properties'), text)
  await withBroker({}, expectAllRecords)
  expect(read('a/meta.properties')).toBe(text)
})

it('completes a first startup that crashed before it wrote a manifest', async () => {
  remove('')
  const { rename } = nodeFileSystem
  const crash = vi.spyOn(nodeFileSystem, 'rename').mockImplementation(async (from, to) => {
    if (to.endsWith('naru-directories.json')) throw new Error('crash')
    await rename(from, to)
  })
  await expect(withBroker({})).rejects.toThrow('crash')
  crash.mockRestore()
  await withBroker({})
})
