import { ObjectStoreError } from '@naru/base'
import { SeededRandom, SimulatedClock, SimulatedObjectStore } from '@naru/fakes'
import { historyIdOf } from '@naru/metadata'
import { expect, it } from 'vitest'
import { BackupLoader } from '../restore/backup-loader.ts'
import { ClusterRestorer } from '../restore/cluster-restorer.ts'
import { TestBroker } from '../testing/test-broker.ts'
import { Backups } from './backups.ts'
import { MetadataBackupWriter } from './metadata-backup-writer.ts'
import { metadataKey, storedMetadataCodec } from './stored-metadata.ts'

const noReplicas = { *all() {}, get: () => undefined }

it('writes no backup until the restore is complete, and completes it without its caller', async () => {
  const clock = new SimulatedClock()
  const store = new SimulatedObjectStore(clock, new SeededRandom(1))
  const { cluster, ports } = new TestBroker(clock, store)
  const begin = { storeId: 's', leaderEpoch: 0, nextProducerId: 0n, features: [] }
  cluster.runOrThrow({ type: 'beginRestore', historyId: 0n, choice: 'store', ...begin })
  const historyId = historyIdOf(cluster.image)
  cluster.runOrThrow({ type: 'clearTopics', historyId, topicIds: [] })
  const topic = {
    topicId: 'A'.repeat(22),
    name: 'orders',
    partitions: 1,
    replicationFactor: 1,
    remoteLogId: 'id',
    configs: [],
  }
  cluster.runOrThrow({ type: 'restoreTopic', historyId, topic, topicDefaults: [], loading: [0] })
  const stopping = new AbortController()
  const restore = { loader: new BackupLoader(ports), restorer: new ClusterRestorer(ports) }
  const running = new Backups({ ...ports, signal: stopping.signal }, restore).run(noReplicas)
  const keysAfter = async (durationMs: number) => {
    await clock.drive(clock.sleep(durationMs))
    return store.keys()
  }
  expect(await keysAfter(5_000)).toEqual([])
  cluster.runOrThrow({ type: 'finishRestore', historyId })
  expect(await keysAfter(5_000)).toEqual([])
  cluster.propose([1], { isRecovering: false })
  expect(await keysAfter(5_000)).toEqual([metadataKey])
  expect(cluster.image.restore?.phase).toBe('complete')
  stopping.abort()
  await clock.drive(running)
})

it('the next broker takes over while the store fails the first, and reports what is stuck', async () => {
  const clock = new SimulatedClock()
  const store = new SimulatedObjectStore(clock, new SeededRandom(1))
  const broker = new TestBroker(clock, store, [1, 2])
  broker.cluster.runOrThrow({ type: 'bindRemoteStore', storeId: 's', backupStamp: 0n })
  broker.createTopic('orders', { 'remote.storage.enable': 'true' })
  const manifestKey = `logs/${[...broker.cluster.image.remoteLogIds.values()][0]}/0/manifest`
  const stopping = new AbortController()
  const backups = new Backups({ ...broker.ports, nodeId: 2, signal: stopping.signal })
  let isFailing = false
  const running = backups.run(noReplicas, { isStoreFailingOn: async () => isFailing })
  const deletionState = async () => {
    await clock.drive(clock.sleep(6_000))
    return backups.deletionCondition().state
  }
  await deletionState()
  expect(store.keys()).toEqual([])
  isFailing = true
  await deletionState()
  expect(store.keys()).toEqual([metadataKey])
  for (const key of [metadataKey, manifestKey]) store.write(key, Buffer.from('damaged'))
  broker.eraseTopic('orders')
  expect(await deletionState()).toBe('blocked')
  const { reason } = await clock.drive(backups.condition())
  expect(reason).toContain(`delete ${store.location}/${metadataKey}`)
  store.remove(metadataKey)
  expect(await deletionState()).toBe('corrupt')
  store.remove(manifestKey)
  expect(await deletionState()).toBe('ok')
  stopping.abort()
  await clock.drive(running)
})

it('writes no metadata to a store that was swapped since its last check', async () => {
  const clock = new SimulatedClock()
  const store = new SimulatedObjectStore(clock, new SeededRandom(1))
  const { ports } = new TestBroker(clock, store)
  const swapped = new ObjectStoreError('MISCONFIGURED', 'The store has no marker')
  const bucket = { ...ports.bucket, verify: () => Promise.reject(swapped) }
  const writer = new MetadataBackupWriter({ ...ports, bucket })
  await clock.drive(writer.runOnce())
  expect([store.keys(), writer.status.failure]).toEqual([[], swapped])
})

it('reads a backup of the metadata that was written without deleted topics', () => {
  const stored = Buffer.from(
    'L2G5WAAAAAAAAAAAAAAAAAAFAAAAAAAAAAACYwAPQkAAAAAAAAAAAAQRbWV0YWRhdGEudmVyc2lvbgAdAA1uYXJ1LnZlcnNpb24ACgAUdHJhbnNhY3Rpb24udmVyc2lvbgACAAQPY2xlYW51cC5wb2xpY3kCMQAQcmV0ZW50aW9uLmJ5dGVzAjEADXJldGVudGlvbi5tcwIxAAEBAQAA',
    'base64',
  )
  expect(storedMetadataCodec.decode(stored)).toMatchObject({
    index: 5n,
    backup: { deletedTopicIds: [] },
  })
})
