// The disk of `/a`, which holds `orders-0`, stops responding. `/b` keeps working.
import { BufferPool, MemoryPool, silentLogger } from '@naru/base'
import { idOf } from '@naru/metadata/testing'
import { kafkaErrors } from '@naru/model'
import { expect, it, vi } from 'vitest'
import { RetentionTask } from '../cleanup/retention-task.ts'
import { FetchSlicers, fetch } from '../records/fetch.ts'
import { FetchMemory } from '../records/fetch-memory.ts'
import { TwoDisks } from '../testing/two-disks.ts'
import type { LocalReplica } from './local-replica.ts'

const hangMs = 60_000

class StalledDisk extends TwoDisks {
  #endMs = 0

  static async start(): Promise<StalledDisk> {
    const broker = new StalledDisk(1)
    broker.hasDiskQueues = true
    await broker.start()
    return broker
  }

  hang(): void {
    this.#endMs = this.clock.monotonic() + hangMs
    this.disk.delay = (_, path) => (path.startsWith('/a') ? this.#remainingMs : 0)
  }

  /** Fails unless `work` ends while the disk still hangs. */
  async meanwhile<T>(work: Promise<T>): Promise<T> {
    const result = await this.clock.drive(work)
    expect(this.#remainingMs).toBeGreaterThan(0)
    return result
  }

  recover(): Promise<void> {
    return this.clock.drive(this.clock.sleep(this.#remainingMs + 10_000))
  }

  /** The controller spreads the four partitions over both directories. */
  create(name: string, id: number): Promise<object> {
    const topic = { name, partitions: 4, replicationFactor: 1, assignments: [], configs: [] }
    return this.submit({ type: 'createTopic', topic, topicId: idOf(id), validateOnly: false })
  }

  delete(id: number): Promise<object> {
    return this.submit({ type: 'deleteTopic', name: null, topicId: idOf(id) })
  }

  resign(): Promise<object> {
    return this.submit({ type: 'fenceBroker', ...this.controller.key(1), cause: 'test' })
  }

  replicasOf(name: string): LocalReplica[] {
    return [...this.partitions.all()].filter(({ topic }) => topic === name)
  }

  pathsOf(name: string): string[] {
    return this.replicasOf(name)
      .map(({ directory }) => directory.path)
      .sort()
  }

  /** The topic ids of all logs, whether or not they have a replica. */
  get loggedTopics(): Set<string> {
    const directories = [...this.directories.values()]
    return new Set(
      directories.flatMap((it) => [...it.logs.values()].map((log) => it.topicIdOf(log))),
    )
  }

  get #remainingMs(): number {
    return Math.max(0, this.#endMs - this.clock.monotonic())
  }
}

it('a creation on a hung disk delays neither other disks nor role changes', async () => {
  const broker = await StalledDisk.start()
  expect(await broker.clock.drive(broker.write())).toBe(true)
  broker.hang()
  const parked = broker.write()
  await broker.meanwhile(broker.create('new', 2))
  expect(broker.pathsOf('new')).toEqual(['/b', '/b'])
  await broker.meanwhile(broker.resign())
  expect(await broker.meanwhile(parked)).toBe(false)
  await broker.recover()
  expect(broker.pathsOf('new')).toEqual(['/a', '/a', '/b', '/b'])
})

it('a write that waits for its log to load fails when the leadership ends', async () => {
  const broker = await StalledDisk.start()
  await broker.clock.drive(broker.write())
  broker.disk.crash()
  await broker.start()
  broker.hang()
  const parked = Promise.all([broker.write(), broker.write()])
  await broker.meanwhile(broker.resign())
  expect(await broker.meanwhile(parked)).toEqual([false, false])
})

it('a deletion on a hung disk is confirmed only when it is done', async () => {
  const broker = await StalledDisk.start()
  broker.hang()
  await broker.meanwhile(broker.delete(1))
  expect(broker.deletions).toEqual([])
  await broker.recover()
  expect(broker.deletions).toContainEqual({ topicId: idOf(1), partition: -1 })
  expect(broker.loggedTopics).toEqual(new Set())
})

it.each([false, true])('a topic deleted during its creation leaves no log (%s)', async (again) => {
  const broker = await StalledDisk.start()
  broker.hang()
  await broker.meanwhile(broker.create('new', 2))
  await broker.meanwhile(broker.delete(2))
  if (again) await broker.meanwhile(broker.create('new', 3))
  await broker.recover()
  expect(broker.loggedTopics).toEqual(new Set(again ? [idOf(1), idOf(3)] : [idOf(1)]))
  expect(broker.replicasOf('new')).toHaveLength(again ? 4 : 0)
  expect(broker.disk.paths().filter((path) => path.includes('stray'))).toEqual([])
})

it('the event loop does not write to a disk that is slow to respond', async () => {
  const broker = await StalledDisk.start()
  await broker.clock.drive(broker.write())
  await broker.clock.drive(broker.clock.sleep(5_000))
  broker.hang()
  const segment = broker.disk.file(broker.replica.log.activeSegment.path)
  const sizes: (number | undefined)[] = []
  for (let round = 0; round < 2; round++) {
    void broker.write()
    await broker.meanwhile(broker.clock.sleep(200))
    sizes.push(segment?.sizeBytes)
  }
  // A simulated disk completes a synchronous write even while it hangs.
  expect(sizes[1]).toBe(sizes[0])
  await broker.recover()
  expect(await broker.clock.drive(broker.read())).toEqual(['<1>', '<2>', '<3>'])
})

it('a fetch does not wait for a hung disk, and leaves it one read at most', async () => {
  const broker = await StalledDisk.start()
  const { clock, replica } = broker
  for (let count = 0; count < 10; count++) await clock.drive(broker.write())
  const read = vi.spyOn(replica.log, 'read')
  const fetched = async (maxWaitMs = 500) => {
    const position = { fetchOffset: 0n, currentLeaderEpoch: -1, lastFetchedEpoch: -1 }
    const [result] = await fetch(
      { clock, fetchSlicers: new FetchSlicers(clock), metadata: { isCurrent: async () => true } },
      {
        partitions: [{ replica, maxBytes: 1_000, ...position }],
        maxWaitMs,
        minBytes: 1,
        maxBytes: 1_000,
        isReadCommitted: false,
        onClose() {},
        memory: new FetchMemory(new MemoryPool(64 << 20, clock), new BufferPool(0)),
      },
    )
    return result?.error === kafkaErrors.NONE ? result.records.length : result?.error.name
  }
  broker.hang()
  for (let count = 0; count < 3; count++) expect(await broker.meanwhile(fetched())).toBe(0)
  expect(await broker.meanwhile(fetched(0))).toBe('KAFKA_STORAGE_ERROR')
  expect(read).toHaveBeenCalledOnce()
  await broker.recover()
  expect(await clock.drive(fetched())).toBeGreaterThan(0)
})

it('retention goes on beside a hung disk', async () => {
  const broker = await StalledDisk.start()
  const { clock, partitions } = broker
  await clock.drive(broker.create('new', 2))
  for (let count = 0; count < 10; count++) await clock.drive(broker.write())
  const healthy = broker.replicasOf('new').find(({ directory }) => directory.path === '/b')
  const visit = vi.spyOn(healthy as LocalReplica, 'expireProducers')
  const options = { partitions, clock, intervalMs: 1_000, producerExpirationMs: () => 1_000 }
  const task = new RetentionTask({ ...options, logger: silentLogger })
  broker.hang()
  for (let run = 0; run < 2; run++) await broker.meanwhile(task.runOnce())
  expect(visit).toHaveBeenCalledTimes(2)
  expect(broker.replica.directory.disk.isStalled).toBe(true)
})
