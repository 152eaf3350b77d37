import { ObjectStoreError, silentLogger } from '@naru/base'
import { SeededRandom, type SimulatedDisk } from '@naru/fakes'
import { isError, kafkaErrors } from '@naru/model'
import { encodeBatch } from '@naru/records'
import { claim, isPage, type Manifest, manifestCodec } from '@naru/remote-log'
import { appendFromCoordinator } from '@naru/replicas'
import * as fc from 'fast-check'
import { expect, it, vi } from 'vitest'
import { ClusterBucket } from '../cluster-bucket.ts'
import { markerKey } from '../marker.ts'
import type { Bucket } from '../ports.ts'
import { remoteLogStatus } from '../status/remote-log-status.ts'
import { ownBucket, TestBroker } from '../testing/test-broker.ts'
import {
  batchBytes,
  failureOf,
  manifestKey,
  prefix,
  soleLeader,
  TestPartition,
} from '../testing/test-partition.ts'
import type { LeaderRemoteLog } from './leader-remote-log.ts'

it('permits no eviction while an object is lost, or the store may be another', async () => {
  const test = new TestPartition()
  const bucket = { ...ownBucket(test.store.connect()), failure: undefined as Bucket['failure'] }
  test.bucket = bucket
  const replica = await test.lead(1)
  await test.write(replica, 3)
  const remoteLog = replica.remoteLog as LeaderRemoteLog
  const ends = [remoteLog.evictableEndOffset]
  for (const code of ['MISCONFIGURED', 'UNAVAILABLE'] as const) {
    bucket.failure = new ObjectStoreError(code, 'failed')
    ends.push(remoteLog.evictableEndOffset)
  }
  remoteLog.losses.add([{ name: test.manifest.extents[0]?.name as string, isMissing: true }])
  expect([...ends, remoteLog.evictableEndOffset]).toEqual([3n, 0n, 3n, 0n])
})

it('keeps every local record during an outage, and uploads them afterwards', async () => {
  const test = new TestPartition()
  test.store.isDown = true
  const replica = await test.lead(1)
  await test.write(replica, 20)
  await test.run(replica, 10_000)
  expect(replica.leader?.highWatermark).toBe(20n)
  expect(replica.log.logStartOffset).toBe(0n)
  expect(failureOf(replica)?.code).toBe('UNAVAILABLE')
  test.isControllerDown = true
  const deletion = await test.clock.drive(replica.deleteRecords(5n))
  expect(isError(deletion, kafkaErrors.KAFKA_STORAGE_ERROR)).toBe(true)
  test.store.isDown = false
  await test.run(replica, 10_000)
  expect(test.manifest).toMatchObject({ startOffset: 0n, endOffset: 20n })
  expect(replica.log.logStartOffset).toBe(18n)
  expect(failureOf(replica)).toBeUndefined()
})

it.each([2_000, 3_000])('bounds the rounds per second of %i partitions', async (count) => {
  const test = new TestPartition()
  const replica = await test.lead(1)
  const start = { id: 'id', assignment: soleLeader, onClaimed() {}, onReadable() {} }
  for (let partition = 1; partition < count; partition++)
    replica.deps.remoteLogs?.open({ ...replica, partition, epochOf: () => -1 } as never, start)
  while (test.store.keys().length < count) await test.run(replica, 500)
  test.lookups = 0
  await test.run(replica, 500)
  expect(test.lookups).toBeGreaterThan(0)
  expect(test.lookups).toBeLessThan(2_500)
})

it('reports a partition as lagging while an open transaction holds back its uploads', async () => {
  const test = new TestPartition()
  const replica = await test.lead(1, { 'naru.remote.upload.interval.ms': 1_000 })
  const status = () => test.clock.drive(remoteLogStatus(replica, {}))
  await test.write(replica, 2)
  vi.spyOn(replica, 'lastStableOffset', 'get').mockReturnValue(2n)
  await test.write(replica, 1)
  const sizes = { remoteBytes: BigInt(2 * batchBytes), lagBytes: BigInt(batchBytes) }
  expect(await status()).toMatchObject({ state: 'ok', uploadedEndOffset: 2n, ...sizes })
  await test.run(replica, 61_000)
  expect(await status()).toMatchObject({ state: 'lagging', ...sizes })
  const throttled = await test.clock.drive(remoteLogStatus(replica, {}, { isThrottling: true }))
  expect(throttled.reason).toContain('throttled by remote.log.manager.copy.max.bytes.per.second')
  vi.restoreAllMocks()
  await test.run(replica, 1_000)
  expect(await status()).toMatchObject({ state: 'ok', lagBytes: 0n, lagMs: 0n })
})

it('uploads a small segment after the upload interval', async () => {
  const test = new TestPartition()
  const replica = await test.lead(1, { 'naru.remote.upload.interval.ms': 5_000 })
  const record = { key: null, value: null, headers: [], timestamp: 1n }
  appendFromCoordinator(replica, encodeBatch([record]))
  await test.run(replica, 4_500)
  expect(test.manifest.endOffset).toBe(0n)
  await test.run(replica, 1_000)
  expect(test.manifest.endOffset).toBe(1n)
})

it('retains retention.bytes across pages, the manifest and the local log', async () => {
  const writes = fc.array(fc.integer({ min: 1, max: 12 }), { minLength: 1, maxLength: 6 })
  const property = fc.property(writes, fc.integer({ min: 1, max: 20 }), async (counts, kept) => {
    const test = new TestPartition()
    const replica = await test.lead(1, { 'retention.bytes': kept * batchBytes })
    for (const count of counts) await test.write(replica, count)
    const { logEndOffset } = replica.log
    expect(test.manifest.startOffset).toBe(BigInt(Math.max(0, Number(logEndOffset) - kept)))
    await test.run(replica, 4_000)
    const segments = test.store.keys(prefix).filter((key) => key.endsWith('.segment'))
    expect(segments).toHaveLength(Math.min(kept, Number(logEndOffset)))
  })
  await fc.assert(property, { numRuns: 15 })
})

it('expires the segments of a page by their own timestamps', async () => {
  const test = new TestPartition()
  const replica = await test.lead(1, { 'retention.ms': 30_000, 'local.retention.ms': 1 })
  await test.write(replica, 3)
  await test.write(replica, 9, BigInt(test.clock.now() + 3_600_000))
  expect(test.manifest.extents.filter(isPage)[0]).toMatchObject({ baseOffset: 2n, endOffset: 4n })
  await test.run(replica, 31_000)
  expect(test.manifest).toMatchObject({ startOffset: 3n, endOffset: 12n })
  // Future timestamps keep records in the bucket, but not on the disk.
  expect(replica.log.logStartOffset).toBe(12n)
})

it('starts the local log only at a stored snapshot, which a new follower needs', async () => {
  const test = new TestPartition()
  const replica = await test.lead(1)
  const { log } = replica
  const disk = log.storage.fileSystem as SimulatedDisk
  disk.delay = (_, path) => (path.includes('.snapshot.tmp') ? 500 : 0)
  const hasSnapshots: boolean[] = []
  log.onRecordsDeleted = () => {
    const name = `${String(log.logStartOffset).padStart(20, '0')}.snapshot`
    hasSnapshots.push(disk.file(`${log.path}/${name}`) !== undefined)
  }
  await test.write(replica, 8)
  await test.run(replica, 30_000)
  expect(new Set(hasSnapshots)).toEqual(new Set([true]))
})

it('stays diverged from another history with the same leader epoch', async () => {
  const test = new TestPartition()
  const lost = await test.lead(0)
  await test.write(lost, 3)
  lost.remove(kafkaErrors.NOT_LEADER_OR_FOLLOWER)
  const replica = await test.lead(0)
  await test.write(replica, 8)
  replica.applyAssignment({ ...soleLeader, leaderEpoch: 1 })
  await test.run(replica, 10_000)
  expect(failureOf(replica)?.code).toBe('DIVERGED')
  expect([replica.log.logStartOffset, test.manifest.endOffset]).toEqual([0n, 3n])
})

it('stays diverged from another history that ends with the same batch', async () => {
  const test = new TestPartition()
  const lost = await test.lead(0)
  await test.write(lost, 2, 1n)
  await test.write(lost, 1, 9n)
  lost.remove(kafkaErrors.NOT_LEADER_OR_FOLLOWER)
  const replica = await test.lead(0)
  await test.write(replica, 2, 2n)
  await test.write(replica, 6, 9n)
  replica.applyAssignment({ ...soleLeader, leaderEpoch: 1 })
  await test.run(replica, 10_000)
  expect(failureOf(replica)?.code).toBe('DIVERGED')
  expect([replica.log.logStartOffset, test.manifest.endOffset]).toEqual([0n, 3n])
})

it('continues once an unclean election has replaced the leader that lacked records', async () => {
  const test = new TestPartition()
  const complete = await test.lead(0, { 'local.retention.bytes': -1 })
  await test.write(complete, 3)
  await test.run(await test.lead(1), 1_000)
  expect(test.manifest.hasDiverged).toBe(true)
  await test.write(complete, 2)
  complete.applyAssignment({ ...soleLeader, leaderEpoch: 3, electionCause: 'operator' })
  await test.run(complete, 1_000)
  expect(failureOf(complete)).toBeUndefined()
  expect([complete.log.logStartOffset, test.manifest.endOffset]).toEqual([0n, 5n])
})

it.each(['operator', 'clean'])(
  'reports a later leader epoch in its manifest after a(n) %s election',
  async (electionCause) => {
    const test = new TestPartition()
    await test.write(await test.lead(9), 3)
    await test.run(await test.lead(4, {}, { electionCause }), 1_000)
    // A report that has no effect is repeated.
    expect(test.aheadReports.slice(0, 2)).toEqual([4, 4])
    expect(test.manifest.leaderEpoch).toBe(9)
  },
)

it('a new leader deletes expired records only at a retention check', async () => {
  const test = new TestPartition()
  const previous = await test.lead(1)
  await test.write(previous, 3, 7n)
  previous.remove(kafkaErrors.NOT_LEADER_OR_FOLLOWER)
  const replica = await test.lead(2, { 'retention.ms': 1 }, { electionCause: 'operator' })
  await test.clock.drive(test.clock.sleep(10_000))
  expect(test.manifest).toMatchObject({ leaderEpoch: 2, startOffset: 0n, endOffset: 3n })
  await test.run(replica, 1_000)
  expect(test.manifest.startOffset).toBe(3n)
})

it.each([
  ['a later leader', { ownerEpoch: 0, leaderEpoch: 2 }],
  ['a restored cluster', { ownerEpoch: 1, leaderEpoch: -1 }],
])('stops uploading and deleting once %s has claimed the manifest', async (_, successor) => {
  const test = new TestPartition()
  const replica = await test.lead(1)
  await test.write(replica, 2)
  const claimed = claim(test.manifest, successor)
  test.store.write(manifestKey, manifestCodec.encode(claimed))
  await test.write(replica, 6)
  await test.run(replica, 5_000)
  expect(test.manifest).toEqual(claimed)
  expect(replica.log.logStartOffset).toBeLessThanOrEqual(2n)
  expect(failureOf(replica)?.code).toBe('FENCED')
})

it('sends clients to a successor that it knows only from the manifest', async () => {
  const test = new TestPartition()
  const replica = await test.lead(1)
  await test.write(replica, 8)
  const claimed = claim(test.manifest, { ownerEpoch: 0, leaderEpoch: 2 })
  test.store.write(manifestKey, manifestCodec.encode(claimed))
  await test.write(replica, 2)
  const { reader } = replica.remoteLog as LeaderRemoteLog
  const read = reader.read({ offset: 0n, upTo: 1n, maxBytes: batchBytes, minOneBatch: true })
  const results = [await test.clock.drive(read), await test.clock.drive(replica.deleteRecords(1n))]
  expect(results).toMatchObject(Array(2).fill({ name: 'NOT_LEADER_OR_FOLLOWER' }))
})

it('deletes a failed upload, but no foreign object and none that a later write may add', async () => {
  const test = new TestPartition()
  const replica = await test.lead(1)
  await test.run(replica, 100)
  const keyOf = (sequence: number) =>
    `${prefix}${'9'.repeat(20)}-${sequence}-${'a'.repeat(16)}.segment`
  const kept = [keyOf(1_000), `${prefix}notes.txt`]
  for (const key of [keyOf(1), ...kept]) test.store.write(key, Buffer.alloc(1))
  await test.run(replica, 7_000)
  expect(test.store.keys(prefix)).toEqual([manifestKey, ...kept].sort())
})

it('reports a lost manifest to every later leader, and keeps all objects', async () => {
  const test = new TestPartition()
  test.isControllerDown = true
  const replica = await test.lead(1)
  await test.write(replica, 4)
  test.store.remove(manifestKey)
  const keys = test.store.keys(prefix)
  replica.applyAssignment({ ...soleLeader, leaderEpoch: 2 })
  await test.write(replica, 4)
  await test.run(replica, 7_000)
  expect(failureOf(replica)?.message).toBe(`Object simulated://bucket/${manifestKey} is missing`)
  expect(test.store.keys(prefix)).toEqual(keys)
  expect(replica.log.logStartOffset).toBe(2n)
})

it('reports the loss of all objects to a later leader, instead of skipping their records', async () => {
  const test = new TestPartition()
  const replica = await test.lead(1)
  await test.write(replica, 4)
  const objects = test.store.keys(prefix).map((key) => [key, test.store.read(key)] as const)
  for (const [key] of objects) test.store.remove(key)
  replica.applyAssignment({ ...soleLeader, leaderEpoch: 2 })
  await test.run(replica, 7_000)
  expect(await remoteLogStatus(replica, {})).toMatchObject({
    state: 'missing',
    reason: expect.stringContaining('disable and enable tiering'),
    logStartOffset: -1n,
  })
  expect(test.store.keys(prefix)).toEqual([])
  for (const [key, bytes] of objects) test.store.write(key, bytes as Buffer)
  await test.run(replica, 7_000)
  expect(await remoteLogStatus(replica, {})).toMatchObject({ state: 'ok', logStartOffset: 0n })
})

it('starts no remote log in a directory that was unmounted since the last check', async () => {
  const test = new TestPartition()
  const { clock, store } = test
  using bucket = new ClusterBucket({
    store: store.connect(),
    metadata: new TestBroker(clock, store).ports.metadata,
    checkIntervalMs: 3_600_000,
    clock,
    random: new SeededRandom(3),
    logger: silentLogger,
  })
  void bucket.run()
  await clock.drive(bucket.ownerEpoch())
  test.bucket = bucket
  const marker = store.read(markerKey) as Buffer
  store.remove(markerKey)
  const replica = await test.lead(1)
  await test.write(replica, 4)
  expect([store.keys(prefix), replica.log.logStartOffset]).toEqual([[], 0n])
  expect(failureOf(replica)?.code).toBe('MISCONFIGURED')
  store.write(markerKey, marker)
  await test.run(replica, 60_000)
  expect(test.manifest).toMatchObject({ startOffset: 0n, endOffset: 4n })
})

it('reports a static default that asks for compaction, and keeps every record', async () => {
  const test = new TestPartition()
  const configs = { 'remote.storage.enable': true, 'cleanup.policy': 'compact', 'retention.ms': 1 }
  const replica = await test.lead(1, configs)
  await test.write(replica, 5)
  expect(replica.config.compaction).toBeUndefined()
  expect(test.manifest).toMatchObject({ startOffset: 0n, endOffset: 5n })
  expect(await remoteLogStatus(replica, {})).toMatchObject({
    state: 'misconfigured',
    reason: expect.stringContaining('Set cleanup.policy=delete'),
  })
})

it('an unclean leader waits for the manifest, and continues after the remote log', async () => {
  const test = new TestPartition()
  await test.write(await test.lead(1), 5)
  test.store.isDown = true
  const replica = await test.lead(2, {}, { electionCause: 'operator' })
  await test.run(replica, 5_000)
  expect(replica.leader).toBeUndefined()
  expect(await remoteLogStatus(replica, {})).toMatchObject({ state: 'recovering', lagBytes: -1n })
  test.store.isDown = false
  await test.run(replica, 10_000)
  await test.write(replica, 2)
  expect(test.manifest).toMatchObject({ leaderEpoch: 2, startOffset: 0n, endOffset: 7n })
})

it('a clean leader with other records neither uploads nor deletes', async () => {
  const test = new TestPartition()
  await test.write(await test.lead(1), 5)
  test.store.isDown = true
  const replica = await test.lead(2)
  await test.write(replica, 8)
  test.store.isDown = false
  await test.run(replica, 10_000)
  expect(failureOf(replica)?.code).toBe('DIVERGED')
  expect(test.manifest.endOffset).toBe(5n)
  expect(replica.log.logStartOffset).toBe(0n)
  expect(test.aheadReports).toContain(2)
})

it('an unclean leader keeps its log if the store was rolled back to before its start', async () => {
  const test = new TestPartition()
  const replica = await test.lead(1)
  await test.write(replica, 2)
  const outdated = test.store.read(manifestKey) as Buffer
  await test.write(replica, 8)
  test.store.write(manifestKey, outdated)
  replica.applyAssignment({ ...soleLeader, leaderEpoch: 3, electionCause: 'operator' })
  await test.run(replica, 1_000)
  expect(failureOf(replica)?.code).toBe('DIVERGED')
  expect([replica.log.logEndOffset, test.aheadReports]).toEqual([10n, []])
})

it('an unclean leader with a longer log of other records continues after the remote log', async () => {
  const test = new TestPartition()
  await test.write(await test.lead(1), 5)
  test.store.isDown = true
  const replica = await test.lead(2)
  await test.write(replica, 8)
  replica.applyAssignment({ ...soleLeader, leaderEpoch: 4, electionCause: 'operator' })
  test.store.isDown = false
  await test.run(replica, 10_000)
  expect(failureOf(replica)).toBeUndefined()
  expect([replica.log.logStartOffset, replica.log.logEndOffset]).toEqual([5n, 5n])
})

it('the reversal of a topic truncates the remote log too', async () => {
  const test = new TestPartition()
  const replica = await test.lead(1)
  await test.write(replica, 12)
  const truncation = { leaderEpoch: 2, offset: 3n }
  replica.applyAssignment({ ...soleLeader, leaderEpoch: 2, truncation })
  await test.run(replica, 1_000)
  expect(test.manifest).toMatchObject({ startOffset: 0n, endOffset: 3n })
  await test.write(replica, 2)
  await test.run(replica, 4_000)
  expect(test.manifest.endOffset).toBe(5n)
  expect(test.store.keys(prefix).filter((key) => key.endsWith('.segment'))).toHaveLength(5)
})

it('continues to upload while a page is unreadable', async () => {
  const test = new TestPartition()
  const replica = await test.lead(1)
  await test.write(replica, 8)
  test.store.fault = ({ method, key }) =>
    method === 'get' && key.endsWith('.page') ? new ObjectStoreError('UNAVAILABLE', key) : undefined
  await test.run(replica, 4_000)
  await test.write(replica, 30)
  await test.run(replica, 6_000)
  expect(test.manifest.endOffset).toBe(38n)
})

it('reports a missing segment that no client reads, until it is put back', async () => {
  const test = new TestPartition()
  const replica = await test.lead(1)
  await test.write(replica, 8)
  const key = test.store.keys(prefix)[0] as string
  const bytes = test.store.read(key) as Buffer
  test.store.remove(key)
  await test.run(replica, 4_000)
  const reason = expect.stringContaining(`${key} is missing`)
  expect(await remoteLogStatus(replica, {})).toMatchObject({ state: 'missing', reason })
  test.store.write(key, bytes)
  await test.run(replica, 4_000)
  expect(await remoteLogStatus(replica, {})).toMatchObject({ state: 'ok' })
  expect(test.manifest.losses).toEqual([])
})

it('a repair uploads again what the leader still has, and clears the state', async () => {
  const test = new TestPartition()
  const replica = await test.lead(1, { 'local.retention.bytes': -1 })
  await test.write(replica, 8)
  for (const key of test.store.keys(prefix)) if (key !== manifestKey) test.store.remove(key)
  await test.run(replica, 4_000)
  const reason = expect.stringContaining(`naru storage repair ${replica.topic}:0`)
  expect(await remoteLogStatus(replica, {})).toMatchObject({ state: 'missing', reason })
  const repair = (replica.remoteLog as LeaderRemoteLog).repair({ skip: [], validateOnly: false })
  const reuploaded = [{ startOffset: 0n, endOffset: 8n }]
  expect(await test.clock.drive(repair)).toMatchObject({ reuploaded, skipped: [] })
  await test.run(replica, 6_000)
  expect(await remoteLogStatus(replica, {})).toMatchObject({ state: 'ok' })
})

it.each<Partial<Manifest>>([
  { endOffset: 9n },
  { startOffset: -1n },
  { extents: [] },
  { epochs: [{ epoch: 0, startOffset: 99n }] },
])('takes a manifest with %o for corrupt', async (change) => {
  const test = new TestPartition()
  const replica = await test.lead(1)
  await test.write(replica, 2)
  test.store.write(manifestKey, manifestCodec.encode({ ...test.manifest, ...change }))
  await test.write(replica, 2)
  expect(failureOf(replica)?.code).toBe('CORRUPT')
})

it('passes a corrupt segment on to the next leader, until its records are deleted', async () => {
  const test = new TestPartition()
  const replica = await test.lead(1)
  await test.write(replica, 8)
  const name = test.manifest.extents[0]?.name as string
  test.store.write(
    prefix + name,
    Buffer.from(test.store.read(prefix + name) as Buffer).fill(1, 99, 100),
  )
  ;(replica.remoteLog as LeaderRemoteLog).losses.addVerified([{ name, isMissing: false }])
  await test.run(replica, 1_000)
  replica.applyAssignment({ ...soleLeader, leaderEpoch: 2 })
  await test.run(replica, 4_000)
  expect(await remoteLogStatus(replica, {})).toMatchObject({ state: 'corrupt' })
  await test.clock.drive(replica.deleteRecords(1n))
  await test.run(replica, 1_000)
  expect(await remoteLogStatus(replica, {})).toMatchObject({ state: 'ok' })
})
