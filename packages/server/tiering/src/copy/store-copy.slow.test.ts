import { ObjectStoreError } from '@naru/base'
import {
  randomObjectStoreFaults,
  SeededRandom,
  type SimulatedClock,
  SimulatedObjectStore,
} from '@naru/fakes'
import { offsetsTopic } from '@naru/model'
import { advanceStart, manifestCodec } from '@naru/remote-log'
import { expect, it } from 'vitest'
import { metadataKey, storedMetadataCodec } from '../backup/stored-metadata.ts'
import { markerKey, readMarker } from '../marker.ts'
import { ClusterRestorer } from '../restore/cluster-restorer.ts'
import { expiredLog, setUpSource, share } from '../testing/source-cluster.ts'
import { StoredLog } from '../testing/stored-log.ts'
import { TestBroker } from '../testing/test-broker.ts'
import { copyStore } from './store-copy.ts'

const outage = new ObjectStoreError('UNAVAILABLE', 'down')

/** A cluster's store, and an empty destination. */
async function setUpCopy(seed = 2) {
  const cluster = await setUpSource()
  const { clock, source } = cluster
  const target = new SimulatedObjectStore(clock, new SeededRandom(seed))
  const random = new SeededRandom(seed)
  const copy = (topics: string[] = [], location = 'simulated://drill') => {
    const destination = { ...target.connect(), location }
    return clock.drive(copyStore({ source, destination, clock, random }, topics))
  }
  return { ...cluster, target, copy }
}

async function restoredPhase(clock: SimulatedClock, store: SimulatedObjectStore) {
  const { ports, cluster } = new TestBroker(clock, store, [1, 2])
  cluster.image.clusterId = 'drill'
  await clock.drive(new ClusterRestorer(ports).restore({ isDryRun: false }))
  return cluster.image.restore?.phase
}

/** What a new cluster would restore. */
async function surveyOf(clock: SimulatedClock, store: SimulatedObjectStore) {
  const broker = new TestBroker(clock, store, [1, 2])
  broker.cluster.image.clusterId = 'drill'
  const report = await clock.drive(new ClusterRestorer(broker.ports).run({ isDryRun: true }))
  if (!('topics' in report)) throw new Error(report.message)
  return report
}

const contentsOf = (store: SimulatedObjectStore) =>
  new Map(
    store
      .keys()
      .filter((key) => key !== markerKey && !key.startsWith('logs/later/'))
      .map((key) => [key, store.read(key)?.toString('hex')]),
  )

it('yields a store of its own, whose restore leaves the source alone', async () => {
  const { clock, store, target, copy } = await setUpCopy()
  store.onChange = ({ key }) => expect.unreachable(key)
  expect(await copy()).toMatchObject({ topics: ['orders', offsetsTopic, 'plain', 'prices'] })
  expect(contentsOf(target)).toEqual(contentsOf(store))
  const original = await clock.drive(readMarker(store.connect()))
  const marker = await clock.drive(readMarker(target.connect()))
  expect(marker?.clusterId).toBe(original?.clusterId)
  expect(marker?.storeId).not.toBe(original?.storeId)
  expect((await surveyOf(clock, target)).topics).toEqual((await surveyOf(clock, store)).topics)
  expect(await restoredPhase(clock, target)).toBe('loading')
})

it('completes after an outage from any request on, and is never restorable before', async () => {
  for (let failing = 1, isInterrupted = true; isInterrupted; failing++) {
    const { clock, store, target, copy } = await setUpCopy()
    let requests = 0
    store.fault = target.fault = () => (++requests >= failing ? outage : undefined)
    isInterrupted = await copy().then(() => false, Boolean)
    store.fault = target.fault = undefined
    const copied = target.keys().filter((key) => key.endsWith('.segment'))
    if (isInterrupted && target.keys().length > 0)
      await expect(surveyOf(clock, target)).rejects.toThrow('is an unfinished copy')
    target.fault = ({ method, key }) =>
      method === 'put' && copied.includes(key) ? expect.unreachable(key) : undefined
    if (isInterrupted) await copy()
    expect(contentsOf(target), `request ${failing}`).toEqual(contentsOf(store))
  }
})

it('completes despite failed, repeated and late requests', async () => {
  for (let seed = 1; seed <= 20; seed++) {
    const { clock, store, target, copy } = await setUpCopy(seed)
    store.faults = target.faults = randomObjectStoreFaults(new SeededRandom(seed))
    const isCommitted = () => target.read(markerKey)?.includes('storeId')
    for (let attempt = 0; attempt < 20 && !isCommitted(); attempt++)
      await copy().catch((error: unknown) => expect(error).toBeInstanceOf(ObjectStoreError))
    await clock.drive(clock.sleep(30_000))
    expect(contentsOf(target), `seed ${seed}`).toEqual(contentsOf(store))
  }
})

it.each(['expires', 'is rewritten'])('is intact if a log %s at any request', async (change) => {
  const expired = expiredLog(9, 13n)
  const rewritten = new StoredLog(0)
  rewritten.write(advanceStart(rewritten.manifest, 21n))
  for (let changing = 1, requests = 1; changing <= requests; changing++) {
    const { clock, store, target, copy, publish } = await setUpCopy()
    requests = 0
    store.fault = () => {
      if (++requests === changing) publish(change === 'expires' ? expired : rewritten)
      return undefined
    }
    await copy()
    const { topics } = await surveyOf(clock, target)
    const { startOffset, endOffset, ...rest } = topics[0]?.partitions[1] ?? {}
    const changed = change === 'expires' ? '13 27' : '21 21'
    expect(['0 21', changed], `request ${changing}`).toContain(`${startOffset} ${endOffset}`)
    expect(rest).toMatchObject({ damagedRanges: [], lostEndOffset: 0n, unlistedEndOffset: 0n })
  }
})

it('omits a topic that is deleted at any request, or has all of it', async () => {
  for (let changing = 1, requests = 1; changing <= requests; changing++) {
    const { clock, store, target, copy } = await setUpCopy()
    const stored = storedMetadataCodec.decode(store.read(metadataKey) as Buffer)
    const backup = { ...stored.backup, topics: stored.backup.topics.slice(1) }
    requests = 0
    store.fault = () => {
      if (++requests !== changing) return undefined
      store.write(metadataKey, storedMetadataCodec.encode({ ...stored, backup }))
      for (const key of store.keys('logs/')) store.remove(key)
      return undefined
    }
    const { omittedTopics } = await copy()
    const { topics, unknownRemoteLogIds } = await surveyOf(clock, target)
    expect(topics.map(({ name }) => name)).toEqual(['plain', 'prices', offsetsTopic])
    expect([unknownRemoteLogIds, target.keys('logs/')]).toEqual([[], []])
    expect(omittedTopics).toEqual(changing <= 2 ? [] : ['orders'])
  }
})

it('has the records of a shared object that is folded and deleted at any request', async () => {
  for (let changing = 1, requests = 1; changing <= requests; changing++) {
    const { clock, store, target, copy, publish, remoteLogId } = await setUpCopy()
    const [first] = [21n, 24n].map((offset) => share(store, remoteLogId, offset))
    requests = 0
    store.fault = () => {
      if (++requests !== changing) return undefined
      publish(new StoredLog(8))
      store.remove(first as string)
      return undefined
    }
    await copy()
    const { topics } = await surveyOf(clock, target)
    expect(topics[0]?.partitions[1], `request ${changing}`).toMatchObject({ endOffset: 27n })
  }
})

it('copies only the selected topics and the positions, whatever an attempt has left', async () => {
  const { clock, store, target, copy, remoteLogId } = await setUpCopy()
  share(store, remoteLogId, 21n)
  target.fault = ({ key }) => (key === metadataKey ? outage : undefined)
  await expect(copy()).rejects.toThrow('down')
  target.fault = undefined
  await expect(copy(['order'])).rejects.toThrow('has no topic order')
  expect(await copy(['prices'])).toMatchObject({ topics: [offsetsTopic, 'prices'], objectCount: 0 })
  expect(await surveyOf(clock, target)).toMatchObject({ topics: { length: 2 } })
  expect(await restoredPhase(clock, target)).toBe('loading')
  expect(target.keys('logs/')).toEqual([])
})

it('leaves a lost segment for the restore to report, and stops at a lost manifest', async () => {
  const { clock, store, target, copy, publish, logPrefix } = await setUpCopy()
  store.remove(`${logPrefix}manifest`)
  await expect(copy()).rejects.toThrow(/manifest is missing. Repair orders-1/)
  const log = new StoredLog(7)
  log.harm(log.segments[1] as StoredLog['segments'][0], 'remove')
  publish(log)
  await copy()
  const { topics } = await surveyOf(clock, target)
  expect(topics[0]?.partitions[1]?.damagedRanges).toEqual([{ startOffset: 3n, endOffset: 6n }])
})

it('refuses a destination that overlaps the source, or has other objects', async () => {
  const { store, target, copy } = await setUpCopy()
  for (const location of [store.location, `${store.location}/drill`, 'simulated:/'])
    await expect(copy([], location)).rejects.toThrow('must not overlap')
  for (const [key, content] of [
    ['notes', 'text'],
    [markerKey, '{"unfinishedCopyOf":"another"}'],
    [markerKey, `${store.read(markerKey)}`],
  ] as const) {
    target.write(key, Buffer.from(content))
    await expect(copy()).rejects.toThrow(`but has object '${key}'`)
    expect([target.keys(), `${target.read(key)}`]).toEqual([[key], content])
    target.remove(key)
  }
  await copy([], `${store.location}-drill`)
})

it('changes no manifest once a later attempt has taken the destination', async () => {
  const { store, target, copy, logPrefix } = await setUpCopy()
  const key = `${logPrefix}manifest`
  const inUse = manifestCodec.encode(new StoredLog(1).manifest)
  target.fault = (request) => {
    if (request.method !== 'put' || !request.key.startsWith(logPrefix)) return undefined
    target.write(markerKey, store.read(markerKey) as Buffer)
    target.write(key, inUse)
    return undefined
  }
  await expect(copy()).rejects.toThrow('Another copy')
  expect(target.read(key)).toBe(inUse)
})

it('neither has nor offers the deleted topics that its source retains', async () => {
  const { old, backUp, target, copy } = await setUpCopy()
  old.deleteTopic('orders')
  await backUp()
  await copy()
  const { backup } = storedMetadataCodec.decode(target.read(metadataKey) as Buffer)
  expect([target.keys('logs/'), backup.deletedRemoteLogs]).toMatchObject([[], [{ retained: null }]])
})
