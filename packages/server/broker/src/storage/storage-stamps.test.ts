import { silentLogger } from '@naru/base'
import { SeededRandom, SimulatedClock, SimulatedDisk } from '@naru/fakes'
import { DiskQueue, retryingFileSystem } from '@naru/log'
import { TestCluster } from '@naru/metadata/testing'
import { expect, it } from 'vitest'
import { metadataLogName } from './directory-files.ts'
import { readStamp } from './stamp-file.ts'
import { StorageStamps } from './storage-stamps.ts'

it('raises the stamps of other directories while one disk hangs', async () => {
  const clock = new SimulatedClock()
  const disk = new SimulatedDisk(clock, new SeededRandom(1))
  const logDirs = ['/a', '/b']
  for (const path of [...logDirs, `/b/${metadataLogName}`]) disk.install(`${path}/file`, '')
  const directories = logDirs.map((path) => ({ path, disk: new DiskQueue(clock) }))
  const shared = { clock, logger: silentLogger }
  const fileSystem = retryingFileSystem(disk, { ...shared, directories, maxTransientFiles: 4 })
  const config = { nodeId: 1, logDirs, metadataDir: '/b', get: () => false } as never
  const opening = StorageStamps.open({ ...shared, config, fileSystem }, 'id')
  const stamps = await clock.drive(opening)
  const { image } = new TestCluster(1, 2)
  for (const directory of directories) {
    const state = { start: { kind: 'new' }, offline: undefined } as const
    stamps.onOpened(image, directory.path, { ...directory, ...state })
  }
  const metadata = { image, membership: { brokerEpoch: 1n }, submit: async () => ({}) }
  await clock.drive(stamps.onRegistered(metadata as never))
  const stampAfterWrites = async () => {
    for (const path of logDirs) stamps.onWrite(path)
    await clock.drive(clock.sleep(5_000))
    return (await clock.drive(readStamp(disk, '/b'))).stamp
  }
  const before = await stampAfterWrites()
  disk.delay = (_, path) => (path.startsWith('/a') ? 3_600_000 : 0)
  const first = await stampAfterWrites()
  expect(first).toBeGreaterThan(before)
  expect(await stampAfterWrites()).toBeGreaterThan(first)
})
