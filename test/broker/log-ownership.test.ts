// A log directory on a real file system, next to entries that it does not own.
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger } from '@naru/base'
import { LogDirectory, OpenFiles } from '@naru/log'
import { nodeFileSystem, systemClock, systemRandom } from '@naru/platform'
import { readBatchHeader } from '@naru/records'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { PartitionState } from '../../packages/server/replicas/src/partitions/partition-state.ts'
import { eventually } from '../support/eventually.ts'
import { snapshotTree, writeFileWithParents } from '../support/file-tree.ts'
import { batch } from '../support/requests.ts'

const config = {
  segmentBytes: 1 << 30,
  segmentMs: 604_800_000,
  segmentIndexBytes: 1 << 20,
  indexIntervalBytes: 4096,
  retentionMs: -1,
  retentionBytes: -1,
  fileDeleteDelayMs: 0,
}
const segment = '00000000000000000000.log'
const opened: LogDirectory[] = []
let root: string
const pathOf = (...names: string[]) => join(root, ...names)
const copy = (from: string, to: string) => fs.cpSync(pathOf(from), pathOf(to), { recursive: true })

beforeEach(() => {
  root = fs.mkdtempSync(join(tmpdir(), 'naru-ownership-'))
})

afterEach(async () => {
  for (const directory of opened.splice(0)) await directory.close()
  fs.rmSync(root, { recursive: true })
})

async function open(name = 'data', assigned = ['orders-0']) {
  const directory = await LogDirectory.open({
    path: pathOf(name),
    fileSystem: nodeFileSystem,
    clock: systemClock,
    random: systemRandom,
    logger: silentLogger,
    openFiles: new OpenFiles(nodeFileSystem, 100),
    journal: { fileCount: 3, fileBytes: 1 << 16, maxFileBytes: 1 << 16, maxFileCount: 3 },
    configOf: () => config,
    isAssigned: (log) => assigned.includes(log),
    onOffline: (error) => {
      throw error
    },
  })
  opened.push(directory)
  return directory
}

function create(directory: LogDirectory, name: string) {
  return directory.createLog({
    name,
    topicId: 'A'.repeat(22),
    firstOffset: 0n,
    flushMode: 'ack',
    config,
  })
}

/** Leaves a directory with a log of two records, and the checkpoint of a running process. */
async function createCrashedDirectory(name = 'data', logName = 'orders-0') {
  const directory = await open(name)
  const log = await create(directory, logName)
  await directory.load(log, new PartitionState())
  const records = batch(['a', 'b'], { leaderEpoch: 0 })
  log.append(records, readBatchHeader(records))
  await directory.checkpoint()
  copy(`${name}/naru-checkpoint`, 'checkpoint')
  await directory.close()
  copy('checkpoint', `${name}/naru-checkpoint`)
}

it('recovery leaves foreign entries untouched', async () => {
  await createCrashedDirectory()
  const files = [
    'backup-2026/orders-0/a',
    'do-not-delete/a',
    'notes-1',
    'file-delete',
    'lost+found/a',
    'other-1/a.cleaned',
    `kafka-0.${'a'.repeat(32)}-delete/${segment}`,
    'orders-0/a.tmp',
    'orders-0/a.deleted',
    'orders-0/a.cleaned',
    'orders-0/dir.tmp/a',
    '.journal/a',
    '.journal/journal-01',
  ]
  for (const file of files) writeFileWithParents(pathOf('data', file))
  fs.mkdirSync(pathOf('data/empty-1'))
  fs.symlinkSync('nowhere', pathOf('data/dangling-1'))
  fs.symlinkSync('loop-1', pathOf('data/loop-1'))
  fs.symlinkSync('orders-0', pathOf('data/alias-0'))
  const names = fs.readdirSync(pathOf('data'))
  const directory = await open()
  await directory.checkpoint()
  expect([...directory.logs.keys()]).toEqual(['orders-0'])
  expect(fs.readdirSync(pathOf('data'))).toEqual(names)
  for (const file of files) expect(fs.readFileSync(pathOf('data', file), 'utf8')).toBe('user data')
})

it.each(['current', 'nameless'])(
  'copies do not replace a log with a %s identity',
  async (format) => {
    await createCrashedDirectory()
    const identity = pathOf('data/orders-0/partition.metadata')
    if (format === 'nameless')
      writeFileWithParents(identity, fs.readFileSync(identity, 'utf8').replace(/naru_name.*/s, ''))
    const copies = ['orders-0-backup-1', 'orders-7', 'a-0', 'orders-0-do-not-delete']
    for (const name of copies) copy('data/orders-0', `data/${name}`)
    const before = snapshotTree(pathOf('data/orders-0'))
    const directory = await open()
    await directory.checkpoint()
    expect([...directory.logs.values()].map((log) => [log.name, log.logEndOffset])).toEqual([
      ['orders-0', 2n],
    ])
    for (const name of copies) expect(snapshotTree(pathOf('data', name))).toEqual(before)
  },
)

it('replays a new log that neither the checkpoint nor the metadata lists', async () => {
  const directory = await open()
  copy('data/naru-checkpoint', 'checkpoint')
  const log = await create(directory, 'events-0')
  await directory.load(log, new PartitionState())
  const records = batch(['a', 'b'], { leaderEpoch: 0 })
  log.append(records, readBatchHeader(records))
  await eventually('the records are durable', () => log.confirmedOffset === 2n || undefined)
  // After a power loss, only the journal has the records.
  copy('data/.journal', 'crashed/.journal')
  copy('data/events-0/partition.metadata', 'crashed/events-0/partition.metadata')
  copy('checkpoint', 'crashed/naru-checkpoint')
  const recovered = (await open('crashed', [])).logs.get('events-0')
  expect([recovered?.logEndOffset, recovered?.isCorrupt]).toEqual([2n, false])
})

it('ignores a log of another cluster, and renames it when its name is needed', async () => {
  await createCrashedDirectory()
  await createCrashedDirectory('other', 'events-0')
  copy('other/events-0', 'data/events-0')
  const before = snapshotTree(pathOf('data/events-0'))
  const directory = await open()
  expect(snapshotTree(pathOf('data/events-0'))).toEqual(before)
  expect((await create(directory, 'events-0')).logEndOffset).toBe(0n)
  const stray = fs.readdirSync(pathOf('data')).find((name) => name.endsWith('-stray'))!
  expect(snapshotTree(pathOf('data', stray))).toEqual(before)
})

it('keeps the records of an assigned log that was copied from another broker', async () => {
  await createCrashedDirectory()
  await createCrashedDirectory('other', 'events-0')
  copy('other/events-0', 'data/events-0')
  const log = (await open('data', ['events-0'])).logs.get('events-0')
  expect([log?.logEndOffset, log?.isCorrupt]).toEqual([2n, true])
})

it.each(['postgres-16/base', 'postgres-16'])('does not create a log over %s', async (file) => {
  const directory = await open()
  writeFileWithParents(pathOf('data', file))
  const before = snapshotTree(root)
  await expect(create(directory, 'postgres-16')).rejects.toMatchObject({ code: 'LOG_UNIDENTIFIED' })
  expect(snapshotTree(root)).toEqual(before)
})

it('deleting a log preserves foreign files and link targets', async () => {
  const directory = await open()
  const log = await create(directory, 'orders-0')
  for (const name of ['hard', 'soft'])
    writeFileWithParents(pathOf('backup', name), Buffer.alloc(3 << 20))
  fs.linkSync(pathOf('backup/hard'), join(log.path, segment))
  fs.symlinkSync(pathOf('backup/soft'), join(log.path, '00000000000000000009.log'))
  writeFileWithParents(join(log.path, 'notes/a'))
  const before = snapshotTree(pathOf('backup'))
  await directory.deleteLog(log)
  const deleted = pathOf(
    'data',
    fs.readdirSync(pathOf('data')).find((name) => name.endsWith('-delete'))!,
  )
  await eventually(
    'the log is removed',
    () => !fs.existsSync(join(deleted, 'partition.metadata')) || undefined,
  )
  expect(Object.keys(snapshotTree(deleted))).toEqual(['notes', 'notes/a'])
  expect(snapshotTree(pathOf('backup'))).toEqual(before)
})
