import { ObjectStoreError } from '@naru/base'
import { SeededRandom, SimulatedClock, SimulatedObjectStore } from '@naru/fakes'
import { groupRecordCodec } from '@naru/group-coordinator'
import { configKey, recoveryEpochGap, remoteLogIdOf } from '@naru/metadata'
import { isError, offsetsTopic, resourceTypes } from '@naru/model'
import { encodeBatch, recordsOf } from '@naru/records'
import {
  append,
  backupsRoot,
  claim,
  emptyManifest,
  manifestCodec,
  newObjectName,
  SegmentBuilder,
} from '@naru/remote-log'
import { expect, it } from 'vitest'
import { MetadataBackupWriter } from '../backup/metadata-backup-writer.ts'
import { metadataKey } from '../backup/stored-metadata.ts'
import { markerKey, writeMarker } from '../marker.ts'
import { PartitionObjects } from '../partition-objects.ts'
import { TestBroker } from '../testing/test-broker.ts'
import { readBackupSegment } from './backup-reader.ts'
import { ClusterRestorer } from './cluster-restorer.ts'
import { reportKey } from './restore-report.ts'

const record = { key: null, value: null, headers: [], timestamp: 7n }

/** The bucket of three brokers. `orders` has one more partition than the metadata knows. */
async function setUp(hasCompactedTopic = false) {
  const clock = new SimulatedClock()
  const store = new SimulatedObjectStore(clock, new SeededRandom(1))
  const old = new TestBroker(clock, store, [1, 2, 3])
  const topicId = old.createTopic('orders', { 'remote.storage.enable': 'true' }, 3)
  const offsetsId = old.createTopic(offsetsTopic)
  old.createTopic('plain')
  old.createTopic('__transaction_state')
  old.cluster.runOrThrow({ type: 'allocateProducerIds' })
  const upload = (prefix: string, records: Parameters<typeof encodeBatch>[0], leaderEpoch = 4) => {
    const claimed = claim(emptyManifest({ startOffset: 0n, endOffset: 0n }), {
      ownerEpoch: 0,
      leaderEpoch,
    })
    const builder = new SegmentBuilder(0n)
    builder.addChunk(encodeBatch(records, { leaderEpoch }))
    const name = newObjectName(
      claimed,
      { kind: 'segment', endOffset: builder.endOffset },
      old.ports.random,
    )
    const segment = builder.build(name, [], 0)
    store.write(prefix + name, Buffer.concat(segment.parts))
    store.write(`${prefix}manifest`, manifestCodec.encode(append(claimed, [segment])))
  }
  const logPrefix = `logs/${remoteLogIdOf(old.cluster.image, topicId)}/`
  upload(`${logPrefix}0/`, [record, record, record])
  upload(`${logPrefix}2/`, [record], 5_000_000)
  upload('logs/later/0/', [record])
  const compacted = hasCompactedTopic && old.createTopic('prices', { 'cleanup.policy': 'compact' })
  const pricesPrefix = `${backupsRoot}${compacted}/0/`
  if (compacted) upload(pricesPrefix, [record])
  const commit = (groupId: string, partition: number, offset: bigint) => {
    const value = {
      offset,
      leaderEpoch: 4,
      metadata: '',
      commitTimestamp: 1n,
      expireTimestamp: -1n,
      topicId,
    }
    return {
      ...record,
      ...groupRecordCodec.encode({ type: 'offset', groupId, topic: 'orders', partition, value }),
    }
  }
  const commits = [
    commit('ahead', 0, 9n),
    commit('rewound', 0, 9n),
    commit('rewound', 0, 1n),
    commit('gone', 7, 1n),
  ]
  upload(`${backupsRoot}${offsetsId}/0/`, commits)
  const marker = { storeId: 's', clusterId: 'old', ownerEpoch: 0 }
  await clock.drive(writeMarker(old.ports.bucket.store, marker, undefined))
  const writer = new MetadataBackupWriter(old.ports)
  const backUp = () => clock.drive(clock.sleep(1_000).then(() => writer.runOnce()))
  await backUp()
  const newCluster = (clusterId: string) => {
    const broker = new TestBroker(clock, store, [1, 2])
    broker.cluster.image.clusterId = clusterId
    const restore = (isDryRun = false) =>
      clock.drive(new ClusterRestorer(broker.ports).restore(isDryRun))
    return { ...broker.cluster, broker, restore }
  }
  const positions = async () => {
    const objects = new PartitionObjects(store.connect(), offsetsId, 0, backupsRoot)
    const { extents = [] } = (await objects.readManifest())?.manifest ?? {}
    const batches = (await Promise.all(extents.map((it) => readBackupSegment(objects, it)))).flat()
    return batches
      .flatMap((batch) => recordsOf(batch))
      .map(({ key, value }) => {
        const decoded = groupRecordCodec.decode(key as Buffer, value)
        return decoded?.type === 'offset' && `${decoded.groupId}:${decoded.value?.offset}`
      })
  }
  return {
    store,
    old,
    writer,
    backUp,
    newCluster,
    logPrefix,
    pricesPrefix,
    positions: () => clock.drive(positions()),
  }
}

it('reaches the same state after a failure of any request, and a rerun', async () => {
  for (let failing = 1, isInterrupted = true; isInterrupted; failing++) {
    const { store, old, newCluster, positions } = await setUp()
    const { image, restore } = newCluster('new')
    let requests = 0
    store.fault = () =>
      ++requests === failing ? new ObjectStoreError('UNAVAILABLE', 'down') : undefined
    isInterrupted = isError(await restore())
    store.fault = undefined
    expect(await restore()).toMatchObject({ report: undefined })
    expect(image.restore).toMatchObject({ phase: 'loading', ownerEpoch: 1 })
    expect([...image.topics.keys()]).toEqual(['orders', 'plain', offsetsTopic])
    expect(image.remoteLogIds).toEqual(old.cluster.image.remoteLogIds)
    expect(image.nextProducerId).toBeGreaterThan(10n ** 9n)
    const leaderEpoch = 5_000_000 + recoveryEpochGap
    const partition = {
      leaderEpoch,
      isRecovering: true,
      isr: [expect.any(Number)],
      replicas: { length: 2 },
    }
    expect(image.topics.get('orders')?.partitions).toMatchObject([partition, partition, partition])
    const manifests = store.keys().filter((key) => key.endsWith('manifest'))
    expect(
      manifests.map((key) => manifestCodec.decode(store.read(key) as Buffer).ownerEpoch),
    ).toEqual([1, 1, 1, 1, 1, 1])
    expect((await positions()).slice(4)).toEqual(['ahead:3', 'gone:undefined'])
  }
})

it('does not take over again once it is complete and its report is gone', async () => {
  const { store, newCluster } = await setUp()
  const { image, restore } = newCluster('new')
  await restore()
  image.restore = image.restore && { ...image.restore, phase: 'complete' }
  expect(await restore()).toMatchObject({ report: { topics: { length: 3 } } })
  store.remove(reportKey(1))
  store.onChange = ({ key }) => expect.unreachable(key)
  expect(await restore()).toMatchObject({ message: expect.stringContaining('has no report') })
})

it('changes nothing in a dry run, or for a cluster that has a topic', async () => {
  const { store, newCluster } = await setUp()
  const { image, broker, restore } = newCluster('new')
  store.onChange = ({ key }) => expect.unreachable(key)
  const ends = (...endOffsets: bigint[]) => endOffsets.map((endOffset) => ({ endOffset }))
  const topics = [
    { name: 'orders', source: 'remote-log', replicationFactor: 2, partitions: ends(3n, 0n, 1n) },
    { name: 'plain', source: 'none', partitions: ends(0n, 0n) },
    { name: offsetsTopic, source: 'backup' },
  ]
  expect(await restore(true)).toMatchObject({ report: { topics, unknownRemoteLogIds: ['later'] } })
  broker.createTopic('stray')
  expect(await restore()).toMatchObject({ message: expect.stringContaining('has topic stray') })
  expect(image.restore).toBeUndefined()
})

it('keeps the retention of the old defaults, and rejects other new topics meanwhile', async () => {
  const { store, newCluster } = await setUp()
  const { image, broker, restore } = newCluster('new')
  const { settings } = broker.cluster
  broker.cluster.settings = {
    ...settings,
    configDefault: (name) => (name === 'retention.ms' ? '5' : settings.configDefault(name)),
  }
  store.fault = ({ method }) =>
    method === 'replace' ? new ObjectStoreError('UNAVAILABLE', 'down') : undefined
  await restore()
  expect(() => broker.createTopic('orders')).toThrow('until naru cluster restore has finished')
  store.fault = undefined
  await restore()
  expect(image.configs.get(configKey(resourceTypes.topic, 'orders'))?.get('retention.ms')).toBe(
    '604800000',
  )
})

it('lets a third cluster take over from an unfinished restore, and fences both others', async () => {
  const { store, old, writer, backUp, newCluster, positions } = await setUp()
  const [second, third] = [newCluster('second'), newCluster('third')]
  await second.restore()
  await third.restore()
  expect(third.image.restore?.leaderEpoch).toBeGreaterThan(
    second.image.restore?.leaderEpoch as number,
  )
  expect(third.image.nextProducerId).toBeGreaterThan(second.image.nextProducerId)
  expect(await second.restore()).toMatchObject({
    message: expect.stringContaining('Another cluster'),
  })
  expect(await positions()).toHaveLength(6)
  const stored = store.read(metadataKey)
  old.deleteTopic('orders')
  await backUp()
  expect([writer.status.failure?.code, writer.backup]).toEqual(['FENCED', undefined])
  expect(store.read(metadataKey)).toBe(stored)
})

it('refuses a partition whose manifest is lost, before it fences anything', async () => {
  const { store, newCluster, logPrefix } = await setUp()
  store.remove(`${logPrefix}0/manifest`)
  store.onChange = ({ key }) => expect.unreachable(key)
  expect(await newCluster('new').restore()).toMatchObject({
    message: expect.stringContaining('manifest is missing'),
  })
})

it.each(['missing', 'corrupt'])(
  'names the partition of a %s backup segment, and restores the rest once it is given up',
  async (damage) => {
    const { store, newCluster, pricesPrefix } = await setUp(true)
    const { image, restore } = newCluster('new')
    const keys = store.keys().filter((key) => key.startsWith(pricesPrefix))
    const segment = keys.find((key) => key.endsWith('.segment')) as string
    const message = expect.stringContaining(`${pricesPrefix} to restore prices-0 without records`)
    if (damage === 'missing') {
      store.remove(segment)
      expect(await restore(true)).toMatchObject({ message })
    } else store.write(segment, Buffer.from(store.read(segment) as Buffer).fill(0xff, 30, 34))
    expect(await restore()).toMatchObject({ message })
    expect(image.topics.size).toBe(0)
    for (const key of keys) store.remove(key)
    await restore()
    expect([...image.topics.keys()]).toEqual(['orders', 'plain', 'prices', offsetsTopic])
    const prices = { name: 'prices', partitions: [{ endOffset: 0n }, { endOffset: 0n }] }
    expect(await restore(true)).toMatchObject({ report: { topics: [{}, {}, prices, {}] } })
  },
)

it('restores every credential of a user, but none of a user that the new cluster has', async () => {
  const { old, backUp, newCluster } = await setUp()
  const addUsers = ({ cluster }: TestBroker, names: string[], mechanism: number) => {
    const key = Buffer.alloc(32)
    const secret = { mechanism, iterations: 4096, salt: key, storedKey: key, serverKey: key }
    const upsertions = names.map((name) => ({ name, ...secret }))
    cluster.runOrThrow({ type: 'alterScramCredentials', deletions: [], upsertions })
  }
  const names = Array.from({ length: 150 }, (_, index) => `user-${index}`)
  for (const mechanism of [1, 2]) addUsers(old, ['admin', ...names], mechanism)
  await backUp()
  const { image, broker, restore } = newCluster('new')
  addUsers(broker, ['admin'], 2)
  await restore()
  const credentials = [...image.scramCredentials.values()]
  expect(credentials.filter(({ name }) => name === 'admin')).toMatchObject([{ mechanism: 2 }])
  expect(credentials).toHaveLength(1 + 2 * names.length)
})

it('backs up only changed metadata, and none that is older or has lost a topic', async () => {
  const { store, old, writer, backUp } = await setUp()
  const { cluster } = old
  const first = store.read(metadataKey)
  cluster.fence(2)
  await backUp()
  expect(store.read(metadataKey)).toBe(first)
  old.createTopic('prices', { 'cleanup.policy': 'compact' })
  await backUp()
  const second = store.read(metadataKey)
  expect(second).not.toBe(first)
  cluster.image.topics.delete('prices')
  for (const [step, code] of [
    [-5n, 'FENCED'],
    [100n, 'DIVERGED'],
  ] as const) {
    cluster.index += step
    await backUp()
    expect(writer.status.failure?.code).toBe(code)
    expect(store.read(metadataKey)).toBe(second)
  }
})

it('inherits the deleted topics, whose backups may remain', async () => {
  const { old, backUp, newCluster } = await setUp()
  const topicId = old.createTopic('prices', { 'cleanup.policy': 'compact' })
  old.deleteTopic('prices')
  await backUp()
  const { image, restore } = newCluster('new')
  await restore()
  expect([...image.deletedIds]).toEqual([topicId])
})

it('takes no foreign object for a partition or a remote log', async () => {
  const { store, newCluster, logPrefix } = await setUp()
  const foreign = [`${logPrefix}2024/notes.txt`, 'logs/other/0/manifest']
  for (const key of foreign) store.write(key, Buffer.of(1))
  const { image, restore } = newCluster('new')
  await restore()
  expect(image.topics.get('orders')?.partitions).toHaveLength(3)
  expect(foreign.map((key) => store.read(key))).toEqual([Buffer.of(1), Buffer.of(1)])
})

it.each([metadataKey, 'logs/'])(
  'skips the leader epochs of a restore that was interrupted at %s',
  async (prefix) => {
    const { store, newCluster, logPrefix } = await setUp()
    for (const key of store.keys(`${logPrefix}2/`)) store.remove(key)
    const [second, third] = [newCluster('second'), newCluster('third')]
    store.fault = ({ method, key }) =>
      method === 'replace' && !key.startsWith(markerKey) && key >= prefix
        ? new ObjectStoreError('UNAVAILABLE', 'down')
        : undefined
    await second.restore()
    await third.restore()
    expect(third.image.restore?.leaderEpoch).toBeGreaterThan(
      second.image.restore?.leaderEpoch as number,
    )
  },
)

it('rejects a marker whose owner epoch has no successor', async () => {
  const { store, newCluster } = await setUp()
  const marker = { format: 0, storeId: 's', clusterId: 'old', ownerEpoch: 2 ** 31 }
  store.write(markerKey, Buffer.from(JSON.stringify(marker)))
  expect(await newCluster('new').restore()).toMatchObject({
    message: expect.stringContaining('is not a cluster marker'),
  })
})
