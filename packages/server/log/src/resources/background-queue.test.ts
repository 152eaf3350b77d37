import { type Clock, silentLogger } from '@naru/base'
import {
  type DeviceLimits,
  SeededRandom,
  SimulatedClock,
  SimulatedDevice,
  SimulatedDisk,
} from '@naru/fakes'
import { expect, it } from 'vitest'
import { BackgroundQueue } from './background-queue.ts'
import { DiskProbe } from './disk-probe.ts'
import { DiskQueue } from './disk-queue.ts'
import { retryingFileSystem } from './retrying-file-system.ts'

const mebibyte = 1 << 20
const content = new SeededRandom(1).bytes(mebibyte)

async function setUp(limits: Partial<DeviceLimits> = {}) {
  const clock = new SimulatedClock()
  const disk = new SimulatedDisk(clock, new SeededRandom(1))
  const device = new SimulatedDevice(clock, { bytesPerSecond: 25e6, iops: 3_000, ...limits })
  disk.device = device
  disk.install('/data/cold', content)
  const queue = new DiskQueue(clock)
  const ports = { clock, logger: silentLogger }
  const directories = [{ path: '/data', disk: queue }]
  const fileSystem = retryingFileSystem(disk, { ...ports, maxTransientFiles: 16, directories })
  const probe = new DiskProbe({ ...ports, directory: '/data', fileSystem: disk, disk: queue })
  const open = (name: string) => clock.drive(fileSystem.open(`/data/${name}`, 'write'))
  const sleep = (ms: number) => clock.drive(clock.sleep(ms))
  const cold = await open('cold')
  await sleep(1_500)
  const target = Buffer.alloc(mebibyte)
  const read = () => cold.read(target, 0)
  const write = (bytes: number, isBackground = false) =>
    queue.flush(bytes, () => clock.sleep(device.transfer(bytes)), isBackground)
  /** Runs `count` loops of an operation. The result grows by the duration of each. */
  const repeat = (count: number, operation: () => Promise<unknown>, pauseMs = 0) => {
    const durationsMs: number[] = []
    const loop = async () => {
      for (; ; await clock.sleep(pauseMs)) {
        const startMs = clock.monotonic()
        await operation()
        durationsMs.push(clock.monotonic() - startMs)
      }
    }
    for (let index = 0; index < count; index++) void loop()
    return durationsMs
  }
  return { clock, disk, queue, probe, cold, open, sleep, read, write, repeat }
}

it('keeps writes fast beside cold reads, which get most of the disk', async () => {
  const { sleep, read, write, repeat } = await setUp()
  const reads = repeat(6, read)
  await sleep(1_000)
  const writes = repeat(1, () => write(4_096), 7)
  await sleep(3_000)
  expect(Math.max(...writes)).toBeLessThan(6)
  expect((reads.length * mebibyte) / 4).toBeGreaterThan(0.85 * 25e6)
})

it('bounds the wait of writes behind background flushes', async () => {
  const { queue, sleep, write, repeat } = await setUp()
  repeat(6, () => write(queue.background.flushBytes, true))
  await sleep(2_000)
  const writes = repeat(1, () => write(4_096), 7)
  await sleep(2_000)
  expect(Math.max(...writes)).toBeLessThan(25)
})

it('leaves reads a share of a disk that writes saturate', async () => {
  const { sleep, read, write, repeat } = await setUp()
  repeat(2, () => write(mebibyte))
  const reads = repeat(1, read)
  await sleep(4_000)
  expect((reads.length * mebibyte) / 4).toBeGreaterThan(0.1 * 25e6)
})

it.each([{ latencyMs: 10 }, { iops: 100 }])('keeps up the throughput with %o', async (limits) => {
  const { sleep, read, repeat } = await setUp(limits)
  const reads = repeat(2, read)
  await sleep(8_000)
  expect((reads.length * mebibyte) / 8).toBeGreaterThan(0.6 * 25e6)
})

it('assembles a split read, up to the end of the file', async () => {
  const { clock, cold, sleep, read, repeat } = await setUp()
  repeat(1, read)
  await sleep(500)
  const target = Buffer.alloc(2 * mebibyte)
  const bytes = await clock.drive(cold.read(target, 7))
  expect(target.subarray(0, bytes).equals(content.subarray(7))).toBe(true)
})

it('lets cached reads pass cold ones, whose wait is no stall', async () => {
  const { clock, disk, queue, open, sleep, read, repeat } = await setUp()
  disk.install('/data/cached', content).modifiedMs = clock.now()
  const [cached, tail] = [await open('cached'), await open('tail')]
  tail.writeSync([content], 0)
  const target = Buffer.alloc(mebibyte)
  for (let count = 0; count < 3; count++) await clock.drive(cached.read(target, 0))
  repeat(100, read)
  const reads = [cached, tail].map((file) => repeat(1, () => file.read(target, 0), 100))
  await sleep(2_000)
  expect(reads.map((durationsMs) => durationsMs.filter((ms) => ms < 1).length)).toEqual([20, 20])
  expect(queue.isBusy).toBe(false)
})

it('begins with a small read after an idle period, however fast earlier reads were', async () => {
  const queue = new BackgroundQueue(new SimulatedClock())
  const read = async () => {
    using turn = await queue.acquire('read', mebibyte)
    return turn.bytes
  }
  queue.recordLatency(0.1)
  expect(await read()).toBe(64 << 10)
  for (let count = 0; count < 50; count++) await read()
  queue.recordLatency(0.1)
  expect(await read()).toBe(mebibyte)
  queue.recordLatency(0.1)
  queue.recordLatency(0.1)
  expect(await read()).toBe(64 << 10)
})

it('does not blame the disk for a busy event loop, and sets no timers when idle', async () => {
  const clock = new SimulatedClock()
  let timers = 0
  const setTimer: Clock['setTimer'] = (_, callback) => {
    timers++
    return clock.setTimer(30, callback)
  }
  const queue = new BackgroundQueue({ setTimer })
  queue.recordLatency(0.1)
  for (let count = 0; count < 200; count++) {
    using turn = await queue.acquire('read', mebibyte)
    if (count >= 100) expect(turn.bytes).toBe(mebibyte)
    await clock.drive(clock.sleep(30))
  }
  timers = 0
  await clock.drive(clock.sleep(1_000))
  expect(timers).toBe(0)
})
