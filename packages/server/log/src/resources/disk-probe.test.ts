import { silentLogger } from '@naru/base'
import { SeededRandom, SimulatedClock, SimulatedDevice, SimulatedDisk } from '@naru/fakes'
import { expect, it } from 'vitest'
import { DiskProbe } from './disk-probe.ts'
import { DiskQueue } from './disk-queue.ts'

function setUp() {
  const clock = new SimulatedClock()
  const disk = new SimulatedDisk(clock, new SeededRandom(1))
  disk.install('/data/meta.properties', '')
  const warnings: string[] = []
  const logger = { ...silentLogger, warn: (event: string) => void warnings.push(event) }
  const queue = new DiskQueue(clock)
  const probe = new DiskProbe({ directory: '/data', fileSystem: disk, disk: queue, clock, logger })
  const delaySyncs = (ms: number) => {
    disk.delay = (operation) => (operation === 'sync' ? ms : 0)
  }
  return {
    clock,
    disk,
    queue,
    warnings,
    probe,
    delaySyncs,
    sleep: (ms: number) => clock.drive(clock.sleep(ms)),
  }
}

it('reports a lasting slowdown, but not two slow flushes', async () => {
  const { probe, delaySyncs, sleep } = setUp()
  delaySyncs(300)
  await sleep(2_900)
  expect(probe.latencyMs).toBeLessThan(50)
  await sleep(1_000)
  expect(probe.latencyMs).toBeGreaterThan(250)
  delaySyncs(0)
  await sleep(3_000)
  expect(probe.latencyMs).toBeLessThan(50)
})

it('reports a disk that hangs for 3 s of every 5 s as slow throughout', async () => {
  const { clock, disk, probe, sleep } = setUp()
  disk.delay = (operation) =>
    operation === 'sync' ? Math.max(0, 3_100 - (clock.monotonic() % 5_000)) : 0
  await sleep(10_000)
  for (let check = 0; check < 40; check++) {
    await sleep(500)
    expect(probe.latencyMs).toBeGreaterThan(50)
  }
})

it('does not blame the disk for a delay that all operations have', async () => {
  const { disk, probe, sleep } = setUp()
  disk.delay = () => 150
  await sleep(10_000)
  expect(probe.latencyMs).toBeLessThan(50)
})

it('reports how long a hung disk has kept it waiting', async () => {
  const { probe, delaySyncs, sleep } = setUp()
  delaySyncs(30_000)
  await sleep(6_100)
  expect(probe.stalledMs).toBe(5_000)
  delaySyncs(0)
  await sleep(26_000)
  expect(probe.stalledMs).toBe(0)
})

it('goes on after a failed write, and writes nothing once it is disposed', async () => {
  const { disk, probe, sleep } = setUp()
  let writes = 0
  disk.fault = (operation) => (operation === 'write' && ++writes <= 3 ? 'ENOSPC' : undefined)
  await sleep(5_500)
  expect([writes, probe.stalledMs]).toEqual([5, 0])
  probe[Symbol.dispose]()
  await sleep(5_000)
  expect(writes).toBe(5)
})

it('does not write through a link, but warns and still notices a hang', async () => {
  const { clock, disk, queue, warnings, probe, sleep } = setUp()
  const file = disk.install('/data/naru-probe', 'foreign')
  disk.lstat = async () => ({ kind: 'file', sizeBytes: 7, linkCount: 2 })
  await sleep(3_000)
  expect([file.sizeBytes, warnings]).toEqual([7, ['disk-probe-failed']])
  void queue.run(() => clock.sleep(60_000))
  await sleep(5_000)
  expect(probe.stalledMs).toBeGreaterThan(4_000)
})

/** Keeps `writers` durable writes of `bytes` in flight on a capped disk. */
function setUpLoad({ bytesPerSecond = 25e6, iops = 3_000, writers = 20, bytes = 1 << 20 }) {
  const setup = setUp()
  const { clock, disk, queue } = setup
  const device = new SimulatedDevice(clock, { bytesPerSecond, iops })
  disk.device = device
  const write = async () => {
    for (;;) await queue.flush(bytes, () => clock.sleep(device.transfer(bytes)))
  }
  for (let count = 0; count < writers; count++) void write()
  return setup
}

it.each([
  ['bandwidth', {}],
  ['bandwidth of a small volume', { bytesPerSecond: 2e6, writers: 2 }],
  ['IOPS', { iops: 100, bytes: 4_096 }],
  ['time for one long flush', { writers: 1, bytes: 256 << 20 }],
])('reports neither slowness nor a hang if writes use up the %s', async (_, load) => {
  const { probe, sleep } = setUpLoad(load)
  for (let check = 0; check < 60; check++) {
    await sleep(500)
    expect(probe.latencyMs).toBeLessThan(50)
    expect(probe.stalledMs).toBe(0)
  }
})

it('does not blame a saturated disk for one read that arrives during a pause', async () => {
  const { probe, queue, disk, clock, sleep } = setUpLoad({})
  const pause = queue.pause.bind(queue)
  queue.pause = () => {
    clock.setTimer(10, () => disk.device?.transfer(8 << 20))
    return pause()
  }
  await sleep(10_000)
  expect(probe.latencyMs).toBeLessThan(50)
})

it('does not blame the disk for the readahead of small background reads', async () => {
  const { probe, queue, disk, clock, sleep } = setUpLoad({ bytesPerSecond: 1.5e6, writers: 0 })
  const read = async () => {
    for (;;) {
      using _turn = await queue.background.acquire('read', 4_096)
      await clock.sleep(disk.device?.transfer(512 << 10) ?? 0)
    }
  }
  void read()
  await sleep(10_000)
  expect(probe.latencyMs).toBeLessThan(50)
})

it('costs a saturated disk almost none of its throughput', async () => {
  const { queue, sleep } = setUpLoad({})
  await sleep(20_000)
  expect(queue.flushedBytes / 20).toBeGreaterThan(0.98 * 25e6)
})

it.each([
  ['10 IOPS', { iops: 10 }],
  ['300 KB/s', { bytesPerSecond: 3e5, writers: 2, bytes: 128 << 10 }],
])('reports a saturated disk of %s as slow', async (_, load) => {
  const { probe, sleep } = setUpLoad(load)
  await sleep(4_500)
  expect(probe.latencyMs).toBeGreaterThan(90)
})

it('reports a hang under load as soon as without', async () => {
  const { probe, delaySyncs, sleep } = setUpLoad({})
  delaySyncs(30_000)
  await sleep(5_100)
  expect(probe.stalledMs).toBe(4_000)
})
