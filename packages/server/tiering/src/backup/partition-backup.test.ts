import { Semaphore } from '@naru/async'
import { ObjectStoreError, silentLogger } from '@naru/base'
import { SeededRandom, SimulatedObjectStore } from '@naru/fakes'
import type { ClusterRestore, MetadataImage, TopicImage } from '@naru/metadata'
import { batchesOf, fillerBatch, isControl, readBatchHeader, recordsOf } from '@naru/records'
import { backupsRoot, emptyManifest, manifestCodec, SegmentBuilder } from '@naru/remote-log'
import type { LocalReplica } from '@naru/replicas'
import { TestLog } from '@naru/replicas/testing'
import * as fc from 'fast-check'
import { expect, it, vi } from 'vitest'
import { Sweeper } from '../leader/sweeper.ts'
import { BackupLoader } from '../restore/backup-loader.ts'
import { ClusterRestorer } from '../restore/cluster-restorer.ts'
import { foldSharedRecords } from '../shared/shared-records.ts'
import { SharedUploads } from '../shared/shared-uploads.ts'
import { TestBroker } from '../testing/test-broker.ts'
import { Backups } from './backups.ts'
import { readCommittedChunk } from './committed-batches.ts'
import { PartitionBackup } from './partition-backup.ts'

const manifestKey = 'backups/topics/id/0/manifest'

const loading: ClusterRestore = { phase: 'loading', choice: 'store', ownerEpoch: 1, leaderEpoch: 9 }

/** A compacted log as the leader of `leaderEpoch`, and a bucket with the objects of `source`. */
async function openPartition(
  source?: SimulatedObjectStore,
  leaderEpoch = 0,
  electionCause = 'store',
  isSharing = false,
) {
  const test = await TestLog.open()
  const { clock, log, state, directory } = test
  const store = new SimulatedObjectStore(clock, new SeededRandom(1))
  for (const key of source?.keys() ?? []) store.write(key, source?.read(key) as Buffer)
  const broker = new TestBroker(clock, store)
  const topic = { partitions: [{ leaderEpoch, electionCause }] } as unknown as TopicImage
  broker.cluster.image.topicsById.set('id', topic)
  const leader = { leaderEpoch, highWatermark: 0n, epochStartOffset: 0n } as NonNullable<
    LocalReplica['leader']
  >
  const replica = {
    topicId: 'id',
    partition: 0,
    log,
    state,
    directory,
    leader,
    isOnline: true,
    isLeading: true,
    config: { compaction: {}, tiering: { uploadIntervalMs: 0 } },
    epochOf: (offset: bigint) => state.epochs.epochOf(offset) ?? -1,
    get lastStableOffset() {
      return test.lastStableOffset()
    },
  } as unknown as LocalReplica
  const settings = { ...broker.ports.settings, minRunsPerObject: 1 }
  const shared = isSharing ? new SharedUploads({ ...broker.ports, settings }) : undefined
  if (shared !== undefined) {
    broker.cluster.runOrThrow({ type: 'bindRemoteStore', storeId: 's', backupStamp: 0n })
    vi.spyOn(shared, 'periodOf').mockReturnValue(1e15)
  }
  const slots = new Semaphore(1)
  const backup = new PartitionBackup({ ...broker.ports, replica, leader, slots, shared })
  const fold = () => clock.drive(foldSharedRecords({ ...broker.ports, store: store.connect() }))
  const backUp = () => clock.drive(backup.runOnce())
  return { test, store, broker, replica, backup, backUp, fold }
}

/** The latest offset of each key after a load of the backup, whose loader keeps restarting. */
async function restore(source: SimulatedObjectStore) {
  const { test, broker, replica } = await openPartition(source)
  broker.cluster.image.restore = loading
  for (let isLoaded = false; !isLoaded;) {
    const loader = new BackupLoader(broker.ports)
    await test.clock.drive(loader.step(replica) as Promise<void>)
    const next = loader.step(replica)
    isLoaded = next === undefined
    if (next !== undefined) await test.clock.drive(next)
  }
  const { logStartOffset: start, logEndOffset: end } = test.log
  const latest = new Map<string, bigint>()
  for (let offset = start; offset < end;) {
    const read = test.log.read({ offset, upTo: end, maxBytes: 1 << 20, minOneBatch: true })
    for (const batch of batchesOf(await test.clock.drive(read))) {
      const header = readBatchHeader(batch)
      expect(header.producerId < 0n && !isControl(header.attributes)).toBe(true)
      for (const record of recordsOf(batch)) latest.set(String(record.key), record.offset)
      offset = header.lastOffset + 1n
    }
  }
  return { start, end, latest }
}

const step = fc.record({
  type: fc.constantFrom(
    'write',
    'write',
    'write',
    'commit',
    'abort',
    'compact',
    'delete',
    'backUp',
  ),
  key: fc.constantFrom('a', 'b', 'c'),
  /** 0 is no producer. */
  producer: fc.bigInt(0n, 2n),
})

it('restores the committed records at their offsets, after any sequence of operations', async () => {
  const property = fc.property(
    fc.array(step, { minLength: 20, maxLength: 60 }),
    fc.boolean(),
    async (steps, isSharing) => {
      const opened = await openPartition(undefined, 0, 'store', isSharing)
      const { test, store, backup, backUp, fold } = opened
      const { log, directory } = test
      const committed: { key: string; offset: bigint }[] = []
      const open = new Map<bigint, typeof committed>()
      for (const { type, key, producer } of steps) {
        const pending = open.get(producer) ?? []
        if (type === 'write') {
          ;(producer === 0n ? committed : pending).push({ key, offset: log.logEndOffset })
          if (producer > 0n) open.set(producer, pending)
          const transactional = {
            producerId: producer,
            producerEpoch: 0,
            baseSequence: 0,
            isTransactional: true,
          }
          await test.append(key, 1n, producer > 0n ? transactional : {})
        } else if (type === 'compact') {
          log.roll()
          await test.clean()
        } else if (type === 'delete') {
          await test.clock.drive(directory.advanceStartOffset(log, test.lastStableOffset() / 2n))
        } else if (type === 'backUp') await backUp()
        else if (open.delete(producer)) {
          await test.appendMarker(producer, type === 'commit')
          if (type === 'commit') committed.push(...pending)
        }
      }
      await backUp()
      expect(backup.status.failure).toBeUndefined()
      const [start, end] = [log.logStartOffset, test.lastStableOffset()]
      const retained = committed.filter(({ offset }) => offset >= start && offset < end)
      const latest = new Map(
        retained.sort((a, b) => Number(a.offset - b.offset)).map((it) => [it.key, it.offset]),
      )
      await fold()
      expect(await restore(store)).toEqual({ start, end, latest })
      const { extents } = manifestCodec.decode(store.read(manifestKey) as Buffer)
      expect(store.keys('backups/')).toHaveLength(extents.length + 1)
    },
  )
  await fc.assert(property, { numRuns: 40 })
})

it('keeps a backup whose runs have records that an unclean leader lacks', async () => {
  const first = await openPartition(undefined, 0, 'clean', true)
  for (const key of ['a', 'b', 'c']) {
    await first.test.append(key, 1n)
    await first.backUp()
  }
  expect([first.store.keys('shared/').length, first.backup.manifest?.endOffset]).toEqual([2, 1n])
  const second = await openPartition(first.store, 1, 'clean', true)
  await second.test.append('d', 1n)
  await second.backUp()
  expect(second.backup.status.failure?.code).toBe('DIVERGED')
  expect(manifestCodec.decode(second.store.read(manifestKey) as Buffer).minRunEpoch).toBe(1)
  expect(await restore(second.store)).toMatchObject({ end: 3n })
})

it('writes nothing while the log is unchanged, and only the new records otherwise', async () => {
  const { test, store, backUp } = await openPartition()
  await test.append('a', 1n)
  await backUp()
  const changed: string[] = []
  store.onChange = ({ key, after }) =>
    changed.push(`${after ? 'put' : 'delete'} ${key.replace(/.*\W/, '')}`)
  await backUp()
  expect(changed).toEqual([])
  await test.append('b', 1n)
  await backUp()
  expect(changed).toEqual(['put segment', 'put manifest'])
})

it.each([1, 5])(
  'keeps the backup when a log that has lost its disk has %i records',
  async (count) => {
    const first = await openPartition()
    for (const key of ['a', 'b', 'c']) await first.test.append(key, 1n)
    await first.backUp()
    const { test, store, backup, backUp } = await openPartition(first.store, 1)
    for (let index = 0; index < count; index++) await test.append('z', 1n, { leaderEpoch: 1 })
    await backUp()
    expect(backup.status.failure?.code).toBe('DIVERGED')
    expect([...(await restore(store)).latest.keys()]).toEqual(['a', 'b', 'c'])
    for (const key of store.keys()) store.remove(key)
    await backUp()
    expect([...(await restore(store)).latest.keys()]).toEqual(['z'])
  },
)

it.each([0, 1, 5])(
  'replaces a backup that was given up with a log of %i records',
  async (count) => {
    const first = await openPartition()
    for (const key of ['a', 'b', 'c']) await first.test.append(key, 1n)
    await first.backUp()
    const manifest = manifestCodec.decode(first.store.read(manifestKey) as Buffer)
    first.store.write(manifestKey, manifestCodec.encode({ ...manifest, isReplaceable: true }))
    const { test, store, backup, backUp } = await openPartition(first.store, 1)
    for (let index = 0; index < count; index++) await test.append('z', 1n, { leaderEpoch: 1 })
    await backUp()
    expect(backup.manifest).toMatchObject({ endOffset: BigInt(count), isReplaceable: false })
    expect([...(await restore(store)).latest.keys()]).toEqual(count > 0 ? ['z'] : [])
  },
)

it.each([{ leaderEpoch: 1 }, { ownerEpoch: 1 }])('is fenced by %o', async (successor) => {
  const { test, store, backup, backUp } = await openPartition()
  await test.append('a', 1n)
  await backUp()
  const claimed = manifestCodec.encode({
    ...manifestCodec.decode(store.read(manifestKey) as Buffer),
    ...successor,
  })
  store.write(manifestKey, claimed)
  await test.append('b', 1n)
  await backUp()
  await backUp()
  expect(backup.status.failure?.code).toBe('FENCED')
  expect(store.read(manifestKey)).toEqual(claimed)
})

it('begins no compaction while it rewrites a backup', async () => {
  const { test, store, backup, backUp } = await openPartition()
  const { clock, log } = test
  for (let index = 0; index < 30; index++) await test.append('a', 1n)
  log.roll()
  store.faults = { ...store.faults, delayMs: 1e6, timeoutMs: 1e9 }
  const uploading = Promise.withResolvers<void>()
  store.fault = ({ method }) => void (method === 'put' && uploading.resolve())
  const running = backup.runOnce()
  await clock.drive(uploading.promise)
  await test.clean()
  expect(log.compactedOffset).toBe(0n)
  await clock.drive(running)
  await backUp()
  await test.clean()
  expect(log.compactedOffset).toBe(30n)
})

it('continues at its offset after compaction has merged the batches around it', async () => {
  const { test, replica } = await openPartition()
  for (let index = 0; index < 5; index++) await test.append('a', 1n)
  test.log.roll()
  await test.clean()
  const request = { offset: 2n, upTo: 5n, maxBytes: 1_000 }
  const chunk = await test.clock.drive(readCommittedChunk(replica, request))
  expect(readBatchHeader(chunk?.bytes as Buffer)).toMatchObject({ baseOffset: 2n, lastOffset: 3n })
})

it.each([
  { isSeenFirst: true, failure: 'DIVERGED', keys: ['a', 'b'] },
  { isSeenFirst: false, failure: undefined, keys: ['x', 'y'] },
])('never extends the backup of another history in the same epoch: %o', async (expected) => {
  const lost = await openPartition()
  for (const key of ['a', 'b']) await lost.test.append(key, 1n)
  await lost.backUp()
  const { test, store, backup, backUp } = await openPartition(lost.store)
  for (const key of ['x', 'y', 'y']) await test.append(key, 1n)
  if (expected.isSeenFirst) await backUp()
  // Compaction removes the batch that differs, but none after the end of the backup.
  test.log.roll()
  await test.clean()
  await backUp()
  expect(backup.status.failure?.code).toBe(expected.failure)
  expect([...(await restore(store)).latest.keys()]).toEqual(expected.keys)
})

it('never extends the backup of another history that ends with the same batch', async () => {
  const lost = await openPartition()
  for (const key of ['a', 'b']) await lost.test.append(key, 1n)
  await lost.backUp()
  const { test, store, backup, backUp } = await openPartition(lost.store)
  for (const key of ['x', 'b', 'y']) {
    await test.append(key, 1n)
    await backUp()
    expect(backup.failure?.code).toBe('DIVERGED')
  }
  expect([...(await restore(store)).latest.keys()]).toEqual(['a', 'b'])
})

it.each([
  { markedEpoch: 8, failure: undefined },
  { markedEpoch: 9, failure: 'DIVERGED' },
])('heeds only a divergence that a leader of its history has found: %o', async (expected) => {
  const lost = await openPartition(undefined, expected.markedEpoch)
  await lost.test.append('a', 1n)
  await lost.backUp()
  const manifest = manifestCodec.decode(lost.store.read(manifestKey) as Buffer)
  lost.store.write(manifestKey, manifestCodec.encode({ ...manifest, hasDiverged: true }))
  const { test, broker, replica } = await openPartition(lost.store, 9)
  broker.cluster.image.history = { firstLeaderEpoch: 9 } as MetadataImage['history']
  const leader = replica.leader as NonNullable<LocalReplica['leader']>
  const backup = new PartitionBackup({ ...broker.ports, replica, leader, slots: new Semaphore(1) })
  await test.append('a', 1n)
  await test.clock.drive(backup.runOnce())
  expect(backup.failure?.code).toBe(expected.failure)
})

it('reports that the store is ahead if a backup has a later epoch than the current leader', async () => {
  const lost = await openPartition(undefined, 5)
  await lost.test.append('a', 1n)
  await lost.backUp()
  const { broker, backup, backUp } = await openPartition(lost.store, 2)
  await backUp()
  expect([backup.failure?.code, broker.aheadReports]).toEqual(['FENCED', 1])
})

it('rewrites an idle backup that has lost a segment', async () => {
  const { test, store, broker, backup, backUp } = await openPartition()
  await test.append('a', 1n)
  await backUp()
  store.remove(store.keys()[0] as string)
  const targets = () => [backup.review.begin() ?? []].flat()
  await test.clock.drive(new Sweeper({ ...broker.ports, root: backupsRoot, targets }).runOnce())
  await backUp()
  expect(backup.failure?.code).toBe('MISSING')
  await backUp()
  expect(backup.failure).toBeUndefined()
  expect([...(await restore(store)).latest.keys()]).toEqual(['a'])
})

it('replaces a backup that an earlier history has left, and that no takeover has claimed', async () => {
  const zombie = await openPartition()
  for (const key of ['a', 'b']) await zombie.test.append(key, 1n)
  await zombie.backUp()
  const { test, store, broker, backup, backUp } = await openPartition(zombie.store)
  broker.ownerEpoch = 1
  await test.append('z', 1n)
  await backUp()
  expect(backup.status.failure).toBeUndefined()
  expect([...(await restore(store)).latest.keys()]).toEqual(['z'])
})

it('keeps the backup of an earlier history, under its owner, until a rewrite succeeds', async () => {
  const earlier = await openPartition()
  await earlier.test.append('a', 1n)
  await earlier.backUp()
  const { test, store, broker, backUp } = await openPartition(earlier.store)
  broker.ownerEpoch = 1
  for (const key of ['a', 'b']) await test.append(key, 1n)
  const versions: unknown[] = []
  store.onChange = ({ key, after }) => {
    if (key === manifestKey) versions.push(manifestCodec.decode(after as Buffer))
  }
  await backUp()
  expect(versions).toMatchObject([{ ownerEpoch: 1, endOffset: 2n, isReplaceable: false }])
  expect([...(await restore(store)).latest.keys()]).toEqual(['a', 'b'])
})

/** Runs a loader for at most ten steps. Returns the errors that it has logged. */
async function load({ test, broker, replica }: Awaited<ReturnType<typeof openPartition>>) {
  broker.cluster.image.restore = loading
  const errors: unknown[] = []
  const logger = { ...silentLogger, error: (_: string, fields: unknown) => errors.push(fields) }
  const loader = new BackupLoader({ ...broker.ports, logger })
  for (let count = 0; count < 10; count++) {
    const next = loader.step(replica)
    if (next === undefined) return { isLoaded: true, errors }
    await test.clock.drive(next)
  }
  return { isLoaded: false, errors }
}

it.each([false, true])(
  'loads a backup only into a partition that is restored from it: %s',
  async (isRestored) => {
    const zombie = await openPartition()
    await zombie.test.append('a', 1n)
    await zombie.backUp()
    const partition = await openPartition(zombie.store)
    partition.broker.ownerEpoch = 1
    const state = { electionCause: isRestored ? 'store' : 'restored-replicas' }
    const topic = { partitions: [state] } as unknown as TopicImage
    partition.broker.cluster.image.topicsById.set('id', topic)
    expect(await load(partition)).toEqual({ isLoaded: true, errors: [] })
    expect(partition.test.log.logEndOffset).toBe(isRestored ? 1n : 0n)
  },
)

const batch = (baseOffset: bigint, endOffset: bigint) =>
  fillerBatch({ baseOffset, lastOffsetDelta: Number(endOffset - baseOffset) - 1, leaderEpoch: 0 })

/** Each follows a valid segment of offsets 0 and 1, in a manifest that ends at 6. */
const forgeries: Record<string, { batches: Buffer[]; baseOffset?: bigint }> = {
  'a gap between batches': { batches: [batch(2n, 3n), batch(4n, 6n)] },
  'overlapping batches': { batches: [batch(2n, 5n), batch(4n, 6n)] },
  'a batch without offsets': { batches: [batch(2n, 4n), batch(4n, 3n), batch(3n, 6n)] },
  'a late start': { batches: [batch(3n, 6n)] },
  'an early start': { batches: [batch(1n, 6n)] },
  'an early end': { batches: [batch(2n, 4n)] },
  'a damaged batch': { batches: [batch(2n, 6n).fill(7, 30, 31)] },
  'a gap between segments': { batches: [batch(4n, 6n)], baseOffset: 4n },
}

it.each(Object.entries(forgeries))('reports a backup with %s as corrupt', async (_, forgery) => {
  const partition = await openPartition()
  const segment = (baseOffset: bigint, endOffset: bigint, batches: Buffer[]) => {
    const builder = new SegmentBuilder(baseOffset)
    builder.addChunk(Buffer.concat(batches))
    const { parts, extent } = builder.build(`${endOffset}.segment`, [], 0)
    partition.store.write(`backups/topics/id/0/${extent.name}`, Buffer.concat(parts))
    return { ...extent, endOffset }
  }
  const { baseOffset = 2n, batches } = forgery
  const extents = [segment(0n, 2n, [batch(0n, 2n)]), segment(baseOffset, 6n, batches)]
  const empty = emptyManifest({ startOffset: 0n, endOffset: 0n })
  const manifest = { ...empty, ownerEpoch: 0, endOffset: 6n, extents }
  partition.store.write(manifestKey, manifestCodec.encode(manifest))
  const errors = [{ err: { code: 'CORRUPT' } }]
  expect(await load(partition)).toMatchObject({ isLoaded: false, errors })
})

it.each(['prices', '_schemas'])('backs up %s as soon as its interval allows', async (topic) => {
  const { test, store, replica, backUp } = await openPartition()
  Object.assign(replica, { topic })
  const endOffsetWith = async (uploadIntervalMs: number) => {
    Object.assign(replica.config.tiering, { uploadIntervalMs })
    await test.append('a', 1n)
    await test.clock.drive(test.clock.sleep(1_000))
    await backUp()
    return manifestCodec.decode(store.read(manifestKey) as Buffer).endOffset
  }
  expect(await endOffsetWith(60_000)).toBe(1n)
  expect(await endOffsetWith(60_000)).toBe(topic === '_schemas' ? 2n : 1n)
  expect(await endOffsetWith(500)).toBe(3n)
})

it('writes the manifest of an empty log once, and its first record without waiting', async () => {
  const first = await openPartition()
  await first.backUp()
  expect(first.store.keys()).toEqual([manifestKey])
  const { test, store, replica, backup, backUp } = await openPartition(first.store, 1, 'clean')
  Object.assign(replica.config.tiering, { uploadIntervalMs: 60_000 })
  await backUp()
  await test.clock.drive(test.clock.sleep(1_000))
  await backUp()
  expect(store.read(manifestKey)).toEqual(first.store.read(manifestKey))
  expect(backup).toMatchObject({ lagMs: 0, failure: undefined })
  await test.append('a', 1n, { leaderEpoch: 1 })
  await backUp()
  expect([...(await restore(store)).latest.keys()]).toEqual(['a'])
})

it.each([
  ['clean', ['get']],
  ['operator', ['get', 'replace']],
])('after a(n) %s election, a current backup costs the requests %j', async (cause, expected) => {
  const first = await openPartition()
  await first.test.append('a', 1n)
  await first.backUp()
  const { test, store, backup, backUp } = await openPartition(first.store, 1, cause)
  await test.append('a', 1n)
  const methods: string[] = []
  store.fault = ({ method }) => void methods.push(method)
  await backUp()
  await backUp()
  expect([methods, backup.failure]).toEqual([expected, undefined])
})

it('reports an empty log whose backup has records as diverged', async () => {
  const lost = await openPartition()
  await lost.test.append('a', 1n)
  await lost.backUp()
  const { backup, backUp } = await openPartition(lost.store, 1)
  await backUp()
  expect(backup.failure?.code).toBe('DIVERGED')
})

it('shows in the status why a restore cannot load a backup', async () => {
  const { test, store, broker, replica } = await openPartition()
  broker.cluster.image.restore = loading
  const loader = new BackupLoader(broker.ports)
  const conditionAfterStep = async () => {
    await test.clock.drive(loader.step(replica) as Promise<void>)
    const restorer = new ClusterRestorer(broker.ports)
    return new Backups(broker.ports, { loader, restorer }).condition()
  }
  store.fault = () => new ObjectStoreError('UNAVAILABLE', 'down')
  expect(await conditionAfterStep()).toEqual({
    state: 'unavailable',
    reason: `The restore cannot load ${test.log.name}: down`,
  })
  store.fault = undefined
  expect(await conditionAfterStep()).toMatchObject({ state: 'recovering' })
})
