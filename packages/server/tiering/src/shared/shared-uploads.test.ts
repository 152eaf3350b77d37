// Quiet partitions on one broker, their shared objects, and what becomes of those.
import { ObjectStoreError, silentLogger } from '@naru/base'
import { SeededRandom, SimulatedClock, SimulatedObjectStore } from '@naru/fakes'
import { isHeld, remoteLogIdOf, replay } from '@naru/metadata'
import { isError } from '@naru/model'
import { batchesOf, encodeBatch, recordsOf } from '@naru/records'
import { manifestCodec, sharedRoot } from '@naru/remote-log'
import { appendFromCoordinator, type LocalReplica } from '@naru/replicas'
import { assignment, startReplica } from '@naru/replicas/testing'
import { expect, it, onTestFinished } from 'vitest'
import { MetadataBackupWriter } from '../backup/metadata-backup-writer.ts'
import { ClusterBucket } from '../cluster-bucket.ts'
import type { LeaderRemoteLog } from '../leader/leader-remote-log.ts'
import { LeaderRemoteLogs } from '../leader-remote-logs.ts'
import { writeMarker } from '../marker.ts'
import { ClusterRestorer } from '../restore/cluster-restorer.ts'
import type { RestoredPartition } from '../restore/restore-report.ts'
import { remoteLogStatus } from '../status/remote-log-status.ts'
import { offsetsOf } from '../testing/stored-log.ts'
import { currentLeadership, TestBroker } from '../testing/test-broker.ts'
import { SharedObjectDeleter } from './shared-object-deleter.ts'
import { SharedUploads } from './shared-uploads.ts'
import { verifySharedObjects } from './verify-shared-objects.ts'

const intervalMs = 1_000
const settings = {
  segmentBytes: 100_000,
  chunkBytes: 500,
  pageSize: 256,
  cacheBytes: 1 << 20,
  taskIntervalMs: 200,
  sweepIntervalMs: 20_000,
}
const soleLeader = { ...assignment, leader: 1, replicas: [1], isr: [1] }

/** Partition 0 of `count` topics. No period ends unless `uploadsPerSegment` is given. */
async function setUp(count: number, uploadsPerSegment = 40_000) {
  const clock = new SimulatedClock()
  const store = new SimulatedObjectStore(clock, new SeededRandom(1))
  const broker = new TestBroker(clock, store)
  const { cluster } = broker
  const stopping = new AbortController()
  onTestFinished(() => stopping.abort())
  const all = { ...settings, uploadsPerSegment }
  const ports = { ...broker.ports, settings: all, signal: stopping.signal }
  const marker = { storeId: 's', clusterId: 'old', historyId: 0n, ownerEpoch: 0 }
  cluster.image.clusterId = marker.clusterId
  await clock.drive(writeMarker(ports.bucket.store, marker, undefined))
  cluster.runOrThrow({ type: 'bindRemoteStore', storeId: 's', backupStamp: 0n })
  const ids = Array.from({ length: count }, (_, index) => {
    const topicId = broker.createTopic(`t${index}`, { 'remote.storage.enable': 'true' })
    return remoteLogIdOf(cluster.image, topicId) as string
  })
  await clock.drive(new MetadataBackupWriter(ports).runOnce())
  const shared = new SharedUploads(ports)
  void shared.run()
  const logs = new LeaderRemoteLogs({
    ...ports,
    shared,
    idOf: () => undefined,
    leadership: currentLeadership,
    startOffsets: { get: () => 0n, update: async () => undefined },
    manifests: {
      has: ({ remoteLogId }) => cluster.image.remoteManifests.has(remoteLogId),
      add: async () => {},
    },
    onFatal: (error) => expect.unreachable(String(error)),
  })
  const advance = (ms: number) => clock.drive(clock.sleep(ms))
  async function lead(id: string, change: object = {}): Promise<LocalReplica> {
    const remoteLogs = { idOf: () => id, open: logs.open.bind(logs) }
    const topicDefaults = new Map([['naru.remote.upload.interval.ms', String(intervalMs)]])
    const role = { ...soleLeader, ...change }
    const started = startReplica(clock, role, undefined, { remoteLogs, topicDefaults })
    return (await clock.drive(started)).replica
  }
  const replicas: LocalReplica[] = []
  for (const id of ids) replicas.push(await lead(id))
  await advance(intervalMs)
  /** Gives each partition one record in each of `rounds` upload intervals. */
  async function write(
    rounds: number,
    targets = replicas,
    waitMs = intervalMs + 3 * settings.taskIntervalMs,
  ): Promise<void> {
    for (let round = 0; round < rounds; round++) {
      for (const replica of targets) {
        const value = Buffer.from(String(replica.log.logEndOffset))
        const record = { key: null, value, headers: [], timestamp: BigInt(Math.floor(clock.now())) }
        appendFromCoordinator(replica, encodeBatch([record]))
      }
      await advance(waitMs)
    }
  }
  const manifestOf = (index: number) =>
    manifestCodec.decode(store.read(`logs/${ids[index]}/0/manifest`) as Buffer)
  /** The values in the segments of a partition. */
  const valuesOf = (index: number) =>
    manifestOf(index).extents.flatMap(({ name, sizeBytes }) => {
      const bytes = store.read(`logs/${ids[index]}/0/${name}`)?.subarray(0, Number(sizeBytes))
      const records = [...batchesOf(bytes ?? Buffer.alloc(0))].flatMap((batch) => recordsOf(batch))
      return records.map(({ value }) => Number(String(value)))
    })
  /** Resolves with partition 0 of each topic, or with the error. */
  async function restore(isDryRun: boolean) {
    if (!isDryRun) logs[Symbol.dispose]()
    const restored = new TestBroker(clock, store)
    restored.cluster.image.clusterId = 'new'
    const restorer = new ClusterRestorer(restored.ports)
    const running = restorer.restore({ isDryRun })
    await advance(1_000)
    // Plays the leaders, whose loading a fold does not change.
    const { restore: phase } = restored.cluster.image
    if (phase !== undefined)
      replay(restored.cluster.image, { type: 'clusterRestore', ...phase, phase: 'complete' })
    const status = await clock.drive(running)
    return isError(status) ? status : status.report?.topics.map(({ partitions }) => partitions[0])
  }
  const deleter = new SharedObjectDeleter(ports)
  const collect = () => clock.drive(deleter.runOnce())
  const objects = () => store.keys(sharedRoot)
  const helpers = { advance, lead, write, manifestOf, valuesOf, restore, collect, objects }
  return { clock, store, broker, ports, shared, logs, deleter, ids, replicas, ...helpers }
}

const upTo = (count: number) => Array.from({ length: count }, (_, offset) => offset)

it.each([3, 30])('%i partitions cost one request in each upload interval', async (count) => {
  const { clock, store, replicas, write, objects } = await setUp(count)
  const changed: string[] = []
  store.onChange = ({ key }) => changed.push(key)
  await write(5)
  expect([changed.length, changed]).toEqual([5, objects()])
  const remoteBytes = BigInt(replicas[0]?.log.sizeBytes ?? 0)
  for (const replica of replicas) {
    const status = await clock.drive(remoteLogStatus(replica, {}))
    expect(status).toMatchObject({ state: 'ok', uploadedEndOffset: 5n, lagBytes: 0n, remoteBytes })
  }
})

it('a restore brings back the records that only shared objects have', async () => {
  const { store, write, restore, manifestOf, valuesOf } = await setUp(2)
  await write(5)
  const keys = store.keys()
  const ends = [{ endOffset: 5n, lostEndOffset: 0n, damagedRanges: [] }, { endOffset: 5n }]
  expect(await restore(true)).toMatchObject(ends)
  expect([store.keys(), manifestOf(0).endOffset]).toEqual([keys, 0n])
  expect(await restore(false)).toMatchObject(ends)
  expect([valuesOf(0), valuesOf(1)]).toEqual([upTo(5), upTo(5)])
})

it.each([[[2]], [[0]], [[1, 2, 4]], [[0, 3, 5]]])(
  'a restore keeps the records around the lost objects %j',
  async (lost) => {
    const { store, write, restore, objects, valuesOf } = await setUp(2)
    await write(6)
    for (const key of objects().filter((_, index) => lost.includes(index))) store.remove(key)
    const kept = upTo(6).filter((offset) => !lost.includes(offset))
    const end = Math.max(...kept) + 1
    for (const isDryRun of [true, false]) {
      const [first, second] = (await restore(isDryRun)) as RestoredPartition[]
      expect(second).toMatchObject({ endOffset: BigInt(end), lostEndOffset: 0n })
      expect(offsetsOf(first?.damagedRanges ?? [])).toEqual(
        lost.filter((it) => it < end).map(BigInt),
      )
    }
    expect([valuesOf(0), valuesOf(1)]).toEqual([kept, kept])
  },
)

it('a restore keeps the records after a lost object if it repeats its writes', async () => {
  const { store, write, restore, objects, valuesOf, manifestOf } = await setUp(2)
  await write(4)
  store.remove(objects()[0] as string)
  store.faults = { ...store.faults, retryChance: 0.5 }
  await restore(false)
  expect([valuesOf(0), valuesOf(1)]).toEqual([
    [1, 2, 3],
    [1, 2, 3],
  ])
  const [missing, kept] = manifestOf(0).extents
  expect(missing?.maxTimestamp).toBeLessThan(kept?.maxTimestamp ?? 0n)
})

it.each([8, -1])('a restore refuses an object that is corrupt at byte %i', async (position) => {
  const { store, write, restore, objects } = await setUp(2)
  await write(2)
  const key = objects()[1] as string
  const bytes = Buffer.from(store.read(key) as Buffer)
  bytes.writeUInt8(~(bytes.at(position) as number) & 0xff, (bytes.length + position) % bytes.length)
  store.write(key, bytes)
  const message = expect.stringMatching(`${key} is corrupt.*intact copy, or delete it`)
  expect(await restore(false)).toMatchObject({ message })
})

it('a verification finds a lost object, and a corrupt one', async () => {
  const { clock, store, ports, write, objects } = await setUp(2)
  const verify = async (isDeep: boolean) => {
    const findings = verifySharedObjects(ports.bucket.store, { isDeep, signal: ports.signal })
    return (await clock.drive(Array.fromAsync(findings))).map(({ kind }) => kind)
  }
  await write(4)
  expect(await verify(true)).toEqual([])
  const [, lost = '', , last = ''] = objects()
  store.write(last, (store.read(last) as Buffer).subarray(0, -1))
  expect([await verify(false), await verify(true)]).toEqual([[], ['corrupt']])
  store.remove(lost)
  expect(await verify(false)).toEqual(['missing', 'missing'])
})

it('leaders upload the records of a lost object again', async () => {
  const { store, write, advance, restore, objects } = await setUp(2)
  await write(4)
  store.remove(objects()[1] as string)
  await advance(settings.sweepIntervalMs + 2 * intervalMs)
  const partition = { endOffset: 4n, lostEndOffset: 0n }
  expect(await restore(true)).toMatchObject([partition, partition])
})

it.each(['missing', 'corrupt'])('leaders replace a %s newest object on request', async (kind) => {
  const { clock, store, shared, write, advance, restore, objects } = await setUp(2)
  await write(4)
  const key = objects().at(-1) as string
  const [missing, corrupt] = kind === 'missing' ? [[key], []] : [[], [key]]
  if (kind === 'missing') store.remove(key)
  expect(await clock.drive(shared.replaceLost(new Set(corrupt)))).toEqual(missing)
  await advance(2 * intervalMs)
  store.remove(key)
  expect(await restore(true)).toMatchObject([{ endOffset: 4n }, { endOffset: 4n }])
})

it.each([2, 1])('no record of %i partitions waits longer than the interval', async (count) => {
  const { replicas, write, advance } = await setUp(count)
  // A multiple of the task interval would end exactly at a round.
  const uploadIntervalMs = intervalMs - settings.taskIntervalMs / 2
  for (const replica of replicas)
    replica.config = { ...replica.config, tiering: { ...replica.config.tiering, uploadIntervalMs } }
  for (let delayMs = 0; delayMs < settings.taskIntervalMs; delayMs += 30) {
    await advance(delayMs)
    await write(1, replicas, uploadIntervalMs)
    for (const { remoteLog, log } of replicas)
      expect((remoteLog as LeaderRemoteLog).uploadedEndOffset).toBe(log.logEndOffset)
  }
})

it('partitions get segments when their periods end, and the objects are then deleted', async () => {
  const { store, write, advance, collect, objects, valuesOf } = await setUp(3, 10)
  await write(5)
  await collect()
  expect(objects()).toHaveLength(5)
  await advance(settings.sweepIntervalMs)
  expect([0, 1, 2].map(valuesOf)).toEqual([upTo(5), upTo(5), upTo(5)])
  const keys = store.keys('logs/')
  await collect()
  expect([objects(), store.keys('logs/')]).toEqual([[], keys])
})

it('no object expires while the clock is not confirmed', async () => {
  const { broker, write, advance, collect, objects } = await setUp(3, 10)
  await write(5)
  broker.isClockConfirmed = false
  await advance(settings.sweepIntervalMs)
  await collect()
  expect(objects()).toHaveLength(5)
})

it('an expired object is folded first if its partitions have no leader', async () => {
  const { broker, logs, write, advance, collect, objects, valuesOf } = await setUp(3, 100)
  await write(3)
  logs[Symbol.dispose]()
  broker.deleteTopic('t2')
  await advance(102 * intervalMs)
  await collect()
  expect([objects(), valuesOf(0), valuesOf(1)]).toEqual([[], upTo(3), upTo(3)])
  expect(valuesOf(2), 'the retained topic').toEqual(upTo(3))
})

it('an expired object stays while a partition needs it, and cannot take it', async () => {
  const { store, broker, logs, ids, write, advance, collect, objects } = await setUp(2, 100)
  await write(3)
  logs[Symbol.dispose]()
  store.remove(`logs/${ids[0]}/0/manifest`)
  await advance(102 * intervalMs)
  await collect()
  expect(objects()).toHaveLength(3)
  broker.deleteTopic('t0')
  await advance(settings.sweepIntervalMs)
  await collect()
  expect(objects()).toHaveLength(3)
  broker.eraseTopic('t0')
  await advance(settings.sweepIntervalMs)
  await collect()
  expect(objects()).toEqual([])
})

it('an unclean leader starts after the runs of its predecessor, and voids later ones', async () => {
  const { ids, lead, write, advance, manifestOf, valuesOf, restore } = await setUp(2)
  await write(3)
  const leaderEpoch = assignment.leaderEpoch + 1
  const successor = await lead(ids[0] as string, { leaderEpoch, electionCause: 'unclean' })
  await advance(intervalMs)
  expect([successor.log.logStartOffset, valuesOf(0)]).toEqual([3n, upTo(3)])
  expect(manifestOf(0).minRunEpoch).toBe(leaderEpoch)
  // The deposed leader has not noticed.
  await write(1)
  expect(await restore(true)).toMatchObject([{ endOffset: 3n }, { endOffset: 4n }])
})

it('a corrupt index keeps only its own object from being deleted', async () => {
  const { store, deleter, write, advance, collect, objects } = await setUp(2, 10)
  await write(3)
  const corrupt = objects().slice(0, 1)
  store.write(corrupt[0] as string, Buffer.from('damaged'))
  await advance(settings.sweepIntervalMs)
  await collect()
  expect([objects(), deleter.status.failure?.code]).toEqual([corrupt, 'CORRUPT'])
})

it('a leader folds the runs of an earlier owner that a rollback has brought back', async () => {
  const { broker, ids, lead, write, advance, manifestOf, valuesOf } = await setUp(2)
  await write(3)
  broker.ownerEpoch = 1
  broker.cluster.image.remoteManifests.set(ids[0] as string, new Set([0]))
  await lead(ids[0] as string, { leaderEpoch: assignment.leaderEpoch + 1 })
  await advance(intervalMs)
  expect([manifestOf(0).ownerEpoch, valuesOf(0)]).toEqual([1, upTo(3)])
})

it('partitions get segments while no controller responds', async () => {
  const { ports, write, objects, valuesOf } = await setUp(2)
  Object.assign(ports.metadata, { isCurrent: async () => false })
  await write(1)
  await write(1)
  expect([objects(), valuesOf(0), valuesOf(1)]).toEqual([[], upTo(2), upTo(2)])
})

it('a partition gets a segment if no other has records', async () => {
  const { replicas, write, objects, valuesOf } = await setUp(2)
  await write(2, replicas.slice(0, 1))
  expect([objects(), valuesOf(0)]).toEqual([[], upTo(2)])
})

it('a failed upload shows in the status of every partition, and is repeated', async () => {
  const { clock, store, replicas, write, advance, restore } = await setUp(2)
  const states = async () =>
    (await clock.drive(Promise.all(replicas.map((it) => remoteLogStatus(it, {}))))).map(
      ({ state, uploadedEndOffset }) => `${state} ${uploadedEndOffset}`,
    )
  store.isDown = true
  await write(3)
  expect(await states()).toEqual(['unavailable 0', 'unavailable 0'])
  store.isDown = false
  await advance(10_000)
  expect(await states()).toEqual(['ok 3', 'ok 3'])
  expect(await restore(true)).toMatchObject([{ endOffset: 3n }, { endOffset: 3n }])
})

it('a cluster that has lost the marker uploads no object', async () => {
  const { ports, write, objects } = await setUp(2)
  const verify = () => Promise.reject(new ObjectStoreError('MISCONFIGURED', 'Taken over'))
  Object.assign(ports.bucket, { verify })
  await write(2)
  expect(objects()).toEqual([])
})

it('disks that lack the stamp of a shared object are held', async () => {
  const { clock, broker, ports, write } = await setUp(2)
  const { image } = broker.cluster
  await write(1)
  const { backupStamp } = image
  const check = () => {
    const options = { ...ports, store: ports.bucket.store, logger: silentLogger }
    const bucket = new ClusterBucket({ ...options, checkIntervalMs: 1_000 })
    return bucket.verify()
  }
  await clock.drive(check())
  expect(isHeld(image)).toBe(false)
  await write(1)
  image.backupStamp = backupStamp
  await expect(clock.drive(check())).rejects.toThrow(/does not know object/)
  expect(image.history?.cause).toBe('store-ahead')
})
