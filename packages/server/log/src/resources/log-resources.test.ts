import { silentLogger } from '@naru/base'
import { SeededRandom, SimulatedClock, SimulatedDisk } from '@naru/fakes'
import { expect, it } from 'vitest'
import { replaceFile } from '../atomic-file.ts'
import { DiskQueue } from './disk-queue.ts'
import { DiskReserve } from './disk-reserve.ts'
import { retryingFileSystem } from './retrying-file-system.ts'

const kib = 1_024
const content = Buffer.from('content')
const orders = { name: 'orders', unwrittenBytes: 0 }
const offsets = { name: 'offsets', unwrittenBytes: 0 }

/** A reserve of 100 KiB, on a disk that reports 1,000 KiB as usable. */
async function setUp() {
  const clock = new SimulatedClock()
  const random = new SeededRandom(1)
  const disk = new SimulatedDisk(clock, random)
  const space = { totalBytes: 2_000 * kib, usableBytes: 1_000 * kib }
  disk.diskSpace = async () => space
  const logger = silentLogger
  const reserve = new DiskReserve({
    path: '/data',
    fileSystem: disk,
    clock,
    random,
    logger,
    reservedBytes: 100 * kib,
    isPrivileged: (name) => name === offsets.name,
  })
  const fileSystem = retryingFileSystem(disk, {
    clock,
    logger,
    maxTransientFiles: 2,
    directories: [{ path: '/data', disk: new DiskQueue(clock), reserve }],
  })
  const poll = () => clock.drive(clock.sleep(3_000))
  const ballastBytes = async () => (await clock.drive(disk.stat('/data/naru-ballast')))?.sizeBytes
  await clock.drive(disk.makeDirectory('/data'))
  await clock.drive(reserve.start())
  await poll()
  return { clock, disk, space, reserve, fileSystem, poll, ballastBytes }
}

it('admitted bytes count as used until they are written', async () => {
  const { reserve, poll } = await setUp()
  expect(reserve.admit({ name: 'slow', unwrittenBytes: 600 * kib }, 600 * kib)).toBe(true)
  await poll()
  expect(reserve.admit(orders, 600 * kib)).toBe(false)
})

it('a refresh notices a full disk before the next poll', async () => {
  const { clock, reserve, space } = await setUp()
  space.usableBytes = 99 * kib
  void reserve.refresh()
  await clock.drive(clock.sleep(1))
  expect(reserve.isFull).toBe(true)
})

it('compaction is denied space without affecting producers', async () => {
  const { reserve, poll } = await setUp()
  const release = reserve.claim(400 * kib)
  await poll()
  expect([reserve.claim(400 * kib), reserve.isFull]).toEqual([undefined, false])
  release?.()
  await poll()
  expect(reserve.claim(400 * kib)).toBeDefined()
})

it('only privileged logs use the reserve, up to half of it, until space returns', async () => {
  const { reserve, space, poll } = await setUp()
  space.usableBytes = 99 * kib
  await poll()
  expect(reserve.admit(orders, 1)).toBe(false)
  expect([1, 2, 3].map(() => reserve.admit(offsets, 30 * kib))).toEqual([true, true, false])
  space.usableBytes = 500 * kib
  await poll()
  expect([reserve.admit(orders, 1), reserve.isExhausted]).toEqual([true, false])
})

it('a write without space frees the ballast, waits, and completes', async () => {
  const { clock, disk, reserve, fileSystem, poll, ballastBytes } = await setUp()
  disk.fault = (operation) => (operation === 'write' ? 'ENOSPC' : undefined)
  const writing = replaceFile(fileSystem, '/data/file', content)
  await poll()
  expect([reserve.isFull, await ballastBytes()]).toEqual([true, 0])
  disk.fault = () => undefined
  await poll()
  await writing
  expect(await clock.drive(disk.readFile('/data/file'))).toEqual(content)
  expect([reserve.isFull, await ballastBytes()]).toEqual([false, 100 * kib])
})

it('shutdown fails a write that waits for space', async () => {
  const { clock, disk, reserve, fileSystem, poll } = await setUp()
  disk.fault = (operation) => (operation === 'write' ? 'ENOSPC' : undefined)
  const writing = replaceFile(fileSystem, '/data/file', content)
  await poll()
  await expect(clock.drive(Promise.all([writing, reserve.stop()]))).rejects.toThrow('ENOSPC')
})

it('a failed fsync is not retried', async () => {
  const { clock, disk, fileSystem } = await setUp()
  disk.fault = (operation) => (operation.includes('sync') ? 'ENOSPC' : undefined)
  await expect(clock.drive(replaceFile(fileSystem, '/data/file', content))).rejects.toThrow(
    'ENOSPC',
  )
  expect(disk.failures).toHaveLength(1)
})

it('a bounded number of opens waits out EMFILE', async () => {
  const { clock, disk, fileSystem, poll } = await setUp()
  disk.fault = (operation) => (operation === 'open' ? 'EMFILE' : undefined)
  const writes = Array.from({ length: 20 }, (_, index) =>
    replaceFile(fileSystem, `/data/${index}`, content),
  )
  await poll()
  expect(new Set(disk.failures).size).toBe(2)
  disk.fault = () => undefined
  await clock.drive(Promise.all(writes))
})
