import { SeededRandom, SimulatedClock, SimulatedObjectStore } from '@naru/fakes'
import { expect, it } from 'vitest'
import { markerKey, readMarker, writeMarker } from './marker.ts'
import { replaceStore } from './store-replacement.ts'
import { TestBroker } from './testing/test-broker.ts'

/** A cluster that has lost its store, and whose broker has a new one. */
function setUp() {
  const clock = new SimulatedClock()
  const store = new SimulatedObjectStore(clock, new SeededRandom(1))
  const broker = new TestBroker(clock, store)
  const { cluster, ports } = broker
  cluster.runOrThrow({ type: 'bindRemoteStore', storeId: 'lost', backupStamp: 0n })
  const replace = async (url = store.location, validateOnly = false) =>
    (await clock.drive(replaceStore(ports, { url, validateOnly })))?.message
  const mark = (storeId: string, clusterId = cluster.image.clusterId) =>
    clock.drive(
      writeMarker(
        ports.bucket.store,
        { storeId, clusterId, historyId: 0n, ownerEpoch: 0 },
        undefined,
      ),
    )
  return { clock, store, broker, image: cluster.image, replace, mark }
}

it('replaces the store once no topic is tiered, and forgets its pending deletions', async () => {
  const { clock, store, broker, image, replace } = setUp()
  broker.createTopic('orders', { 'remote.storage.enable': 'true' })
  expect(await replace()).toContain('Topic orders is tiered')
  broker.deleteTopic('orders')
  expect(await replace(`${store.location}/`, true)).toBeUndefined()
  expect([store.keys(), image.remoteStoreId, image.deletedRemoteLogs.size]).toEqual([[], 'lost', 1])
  expect(await replace()).toBeUndefined()
  expect((await clock.drive(readMarker(store.connect())))?.storeId).toBe(image.remoteStoreId)
  expect(image.deletedRemoteLogs.size).toBe(0)
  expect(await replace()).toContain('already uses')
})

it('completes an attempt that has only written its marker', async () => {
  const { image, replace, mark } = setUp()
  await mark('new')
  expect([await replace(), image.remoteStoreId]).toEqual([undefined, 'new'])
})

it('adopts no store that is mistyped, in use, down or without conditional writes', async () => {
  const { store, image, replace, mark } = setUp()
  expect(await replace('s3://intended')).toContain(`is ${store.location}, not s3://intended`)
  store.write('logs/a/0/manifest', Buffer.alloc(1))
  expect(await replace()).toContain('must be empty')
  store.remove('logs/a/0/manifest')
  await mark('theirs', 'other')
  expect(await replace()).toContain('belongs to cluster other')
  store.remove(markerKey)
  store.isDown = true
  expect(await replace()).toBeDefined()
  store.isDown = false
  store.ignoredConditions = ['If-Match']
  expect(await replace()).toContain('ignores If-Match')
  expect(image.remoteStoreId).toBe('lost')
})
