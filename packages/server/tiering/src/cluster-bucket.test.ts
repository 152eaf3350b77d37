import { type ObjectStore, ObjectStoreError, silentLogger } from '@naru/base'
import {
  healthyObjectStore,
  randomObjectStoreFaults,
  SeededRandom,
  SimulatedClock,
  SimulatedObjectStore,
} from '@naru/fakes'
import { isHeld, replay } from '@naru/metadata'
import { describe, expect, it } from 'vitest'
import { MetadataBackupWriter } from './backup/metadata-backup-writer.ts'
import { metadataKey, storedMetadataCodec } from './backup/stored-metadata.ts'
import { ClusterBucket, missingBucket } from './cluster-bucket.ts'
import { markerKey, readMarker, writeMarker } from './marker.ts'
import { TestBroker } from './testing/test-broker.ts'

function setUp(seed = 1) {
  const clock = new SimulatedClock()
  const random = new SeededRandom(seed)
  const newStore = () => new SimulatedObjectStore(clock, random.split())
  const store = newStore()
  const clusters = new Map<string, TestBroker>()
  const clusterOf = (clusterId = 'ours') => {
    const broker = clusters.get(clusterId) ?? new TestBroker(clock, store)
    clusters.set(clusterId, broker)
    broker.cluster.image.clusterId = clusterId
    return broker
  }
  const errors: unknown[] = []
  const logger = { ...silentLogger, error: (_: string, fields: unknown) => errors.push(fields) }
  const start = (clusterId = 'ours', client: ObjectStore = store.connect()) => {
    const { metadata } = clusterOf(clusterId).ports
    const options = { store: client, metadata, checkIntervalMs: 10_000, clock, random, logger }
    const bucket = new ClusterBucket(options)
    void bucket.run()
    return bucket
  }
  const epochOf = (bucket: ClusterBucket) => clock.drive(bucket.ownerEpoch())
  const advance = (ms: number) => clock.drive(clock.sleep(ms))
  return { clock, random, store, clusterOf, newStore, errors, start, epochOf, advance }
}

const misconfigured = (message: RegExp) => ({
  code: 'MISCONFIGURED',
  message: expect.stringMatching(message),
})

it('brokers that start together on a faulty store agree on one marker', async () => {
  for (let seed = 0; seed < 100; seed++) {
    const { random, store, errors, start, epochOf, advance } = setUp(seed)
    store.faults = randomObjectStoreFaults(random)
    const markers = new Set<string>()
    store.onChange = ({ key, after }) => markers.add(`${key} ${after}`)
    const buckets = [start(), start(), start()]
    await advance(60_000)
    store.faults = healthyObjectStore
    await advance(30_000)
    for (const bucket of buckets) expect(await epochOf(bucket), `seed ${seed}`).toBe(0)
    expect([markers.size, errors], `seed ${seed}`).toEqual([1, []])
  }
})

it('an outage delays the first verdict, and does not revoke it', async () => {
  const { store, start, epochOf, advance } = setUp()
  store.isDown = true
  const bucket = start()
  await expect(epochOf(bucket)).rejects.toMatchObject({ code: 'UNAVAILABLE' })
  store.isDown = false
  await advance(10_000)
  store.isDown = true
  await advance(60_000)
  expect(bucket.failure?.code).toBe('UNAVAILABLE')
  expect(await epochOf(bucket)).toBe(0)
})

it.each(['If-Match', 'If-None-Match'] as const)('rejects a store that ignores %s', async (name) => {
  const { store, errors, start, epochOf, advance } = setUp()
  store.ignoredConditions = [name]
  const bucket = start()
  await advance(60_000)
  await expect(epochOf(bucket)).rejects.toMatchObject(
    misconfigured(new RegExp(`simulated://bucket ignores ${name},.*Use a store`)),
  )
  expect(errors).toHaveLength(1)
})

it('rejects a store on which If-Match never holds', async () => {
  const { store, start, epochOf } = setUp()
  const client = store.connect()
  const replace: ObjectStore['replace'] = (key, bytes, version) =>
    client.replace(key, bytes, version && 'other')
  await expect(epochOf(start('ours', { ...client, replace }))).rejects.toThrow('is current')
})

it("writes nothing to another cluster's store", async () => {
  const { store, start, epochOf } = setUp()
  await epochOf(start('theirs'))
  const methods = new Set<string>()
  store.fault = ({ method }) => void methods.add(method)
  await expect(epochOf(start())).rejects.toMatchObject(
    misconfigured(/simulated:\/\/bucket belongs to cluster theirs.*naru.remote.storage.url/),
  )
  expect([...methods]).toEqual(['get'])
})

it.each(['', 'null', '{"format":1}'])('leaves the foreign marker %j alone', async (text) => {
  const { store, start, epochOf } = setUp()
  store.write(markerKey, Buffer.from(text))
  await expect(epochOf(start())).rejects.toMatchObject(misconfigured(/not a cluster marker/))
  expect(String(store.read(markerKey))).toBe(text)
})

it('rejects an empty store once the cluster has one, until the marker is copied', async () => {
  const { store, newStore, start, epochOf, advance } = setUp()
  await epochOf(start())
  const other = newStore()
  const bucket = start('ours', other.connect())
  await expect(epochOf(bucket)).rejects.toMatchObject(misconfigured(/has no object 'cluster'/))
  expect(other.keys()).toEqual([])
  other.write(markerKey, store.read(markerKey) as Buffer)
  await advance(10_000)
  expect(await epochOf(bucket)).toBe(0)
})

it('accepts only one of two stores on which brokers start together', async () => {
  const { clock, newStore, start } = setUp()
  const buckets = [start(), start('ours', newStore().connect())]
  const outcomes = await clock.drive(Promise.allSettled(buckets.map((one) => one.ownerEpoch())))
  expect(outcomes.filter(({ status }) => status === 'rejected')).toMatchObject([
    { reason: misconfigured(/This cluster uses store \S+, but \S+ is store/) },
  ])
})

it('rejects a store as soon as it is replaced, even during its outage', async () => {
  const { store, clusterOf, start, epochOf } = setUp()
  const bucket = start()
  await epochOf(bucket)
  store.isDown = true
  clusterOf().cluster.image.remoteStoreId = 'new'
  await expect(epochOf(bucket)).rejects.toMatchObject({ code: 'UNAVAILABLE' })
})

it.each([
  { clusterId: 'restored', historyId: 0n },
  { clusterId: 'ours', historyId: 5n },
])('holds the cluster once %o has taken the store over', async (owner) => {
  const { clock, store, clusterOf, start, epochOf, advance } = setUp()
  const bucket = start()
  await epochOf(bucket)
  const marker = await clock.drive(readMarker(store.connect()))
  const successor = { storeId: `${marker?.storeId}`, ...owner, ownerEpoch: 1 }
  await clock.drive(writeMarker(store.connect(), successor, marker?.version))
  store.onChange = ({ key }) => expect.unreachable(key)
  await advance(60_000)
  await expect(epochOf(bucket)).rejects.toThrow('is being restored')
  const { image } = clusterOf().cluster
  expect([isHeld(image), image.history]).toMatchObject([
    true,
    { cause: 'store-ahead', parentId: 0n },
  ])
})

it('allows no write before it has compared the metadata with its backup', async () => {
  const { clock, clusterOf, start, epochOf } = setUp()
  await epochOf(start())
  const { cluster, ports } = clusterOf()
  await clock.drive(new MetadataBackupWriter(ports).runOnce())
  expect(await epochOf(start())).toBe(0)
  cluster.image.backupStamp--
  await expect(epochOf(start())).rejects.toThrow('The cluster is being restored')
  expect(isHeld(cluster.image)).toBe(true)
})

it('accepts its own backup after a lower naru.version has made it forget the store', async () => {
  const { clock, clusterOf, start, epochOf } = setUp()
  await epochOf(start())
  const { cluster, ports } = clusterOf()
  await clock.drive(new MetadataBackupWriter(ports).runOnce())
  for (const level of [9, 14])
    replay(cluster.image, { type: 'feature', name: 'naru.version', level })
  expect([await epochOf(start()), isHeld(cluster.image)]).toEqual([0, false])
})

it('takes the marker again if the store is rolled back to an earlier history', async () => {
  const { clock, store, clusterOf, start, epochOf, advance } = setUp()
  const bucket = start()
  await epochOf(bucket)
  const earlier = store.read(markerKey) as Buffer
  const { cluster } = clusterOf()
  cluster.runOrThrow({ type: 'startHistory', cause: 'restored-disks', parentId: 0n })
  const epochs = { ownerEpoch: 7, leaderEpoch: 7 }
  replay(cluster.image, { type: 'clusterRestore', phase: 'complete', choice: 'none', ...epochs })
  expect(await epochOf(bucket)).toBe(7)
  store.write(markerKey, earlier)
  await advance(11_000)
  expect(await clock.drive(readMarker(store.connect()))).toMatchObject({ ownerEpoch: 7 })
  expect(isHeld(cluster.image)).toBe(false)
})

it("uses another cluster's store as soon as a restore has taken it over", async () => {
  const { clock, store, clusterOf, start, epochOf } = setUp()
  const theirs = start('theirs')
  await epochOf(theirs)
  theirs[Symbol.dispose]()
  const bucket = start()
  await expect(epochOf(bucket)).rejects.toMatchObject(misconfigured(/belongs to cluster theirs/))
  const { cluster } = clusterOf()
  const { storeId = '' } = (await clock.drive(readMarker(store.connect()))) ?? {}
  cluster.runOrThrow({ type: 'bindRemoteStore', storeId, backupStamp: 0n })
  cluster.runOrThrow({ type: 'startHistory', cause: 'restored-from-store', parentId: 0n })
  const epochs = { ownerEpoch: 1, leaderEpoch: 1 }
  replay(cluster.image, { type: 'clusterRestore', phase: 'complete', choice: 'store', ...epochs })
  expect(await epochOf(bucket)).toBe(1)
})

it('recovers once the credentials are corrected', async () => {
  const { store, errors, start, epochOf, advance } = setUp()
  store.fault = () => new ObjectStoreError('MISCONFIGURED', 'Access denied')
  const bucket = start()
  await advance(60_000)
  expect(errors).toEqual([{ url: store.location, reason: 'Access denied' }])
  store.fault = undefined
  await advance(10_000)
  expect([await epochOf(bucket), bucket.failure]).toEqual([0, undefined])
})

it('a broker without a store names the configs that it lacks', async () => {
  await expect(missingBucket().ownerEpoch()).rejects.toMatchObject(
    misconfigured(/remote.log.storage.system.enable=true and naru.remote.storage.url/),
  )
})

describe('a lost marker', () => {
  async function lose() {
    const test = setUp()
    const { clock, store, clusterOf, start, epochOf } = test
    const bucket = start()
    await epochOf(bucket)
    const writer = new MetadataBackupWriter({ ...clusterOf().ports, bucket })
    await clock.drive(writer.runOnce())
    const marker = String(store.read(markerKey))
    store.remove(markerKey)
    return { ...test, bucket, marker }
  }

  it('is written again if the backup of the metadata proves the store ours', async () => {
    const { store, bucket, marker, errors, advance } = await lose()
    await advance(11_000)
    expect([String(store.read(markerKey)), bucket.failure, errors]).toEqual([marker, undefined, []])
  })

  it.each([
    ['is outdated', { stamp: 1n }, /create it with the content {.*"ownerEpoch":0}/],
    ['has a later owner', { ownerEpoch: 7 }, /"ownerEpoch":7}, and run naru cluster restore/],
  ])('is not written again if that backup %s', async (_, change, remedy) => {
    const { store, bucket, advance } = await lose()
    const stored = storedMetadataCodec.decode(store.read(metadataKey) as Buffer)
    store.write(metadataKey, storedMetadataCodec.encode({ ...stored, ...change }))
    await advance(11_000)
    expect([bucket.failure, store.read(markerKey)]).toMatchObject([
      misconfigured(remedy),
      undefined,
    ])
  })

  it('can be put back from the message, if the backup is lost too', async () => {
    const { store, bucket, marker, advance } = await lose()
    store.remove(metadataKey)
    store.write('logs/id/0/manifest', Buffer.alloc(1))
    await advance(11_000)
    expect(bucket.failure?.message).toContain(marker.trim())
    expect(bucket.failure?.message).not.toContain('storage replace')
  })

  it('does not let a new cluster adopt the store', async () => {
    const { store, bucket, start, epochOf } = await lose()
    bucket[Symbol.dispose]()
    await expect(epochOf(start('new'))).rejects.toMatchObject(
      misconfigured(/backup of cluster ours/),
    )
    expect(store.keys()).toEqual([metadataKey])
  })
})
