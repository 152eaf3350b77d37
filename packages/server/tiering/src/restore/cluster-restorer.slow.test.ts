import { ObjectStoreError } from '@naru/base'
import { configKey, replay } from '@naru/metadata'
import { isError, LEADER_EPOCHS_PER_HISTORY, offsetsTopic, resourceTypes } from '@naru/model'
import { backupsRoot, claim, emptyManifest, manifestCodec } from '@naru/remote-log'
import { expect, it } from 'vitest'
import { MetadataBackupWriter } from '../backup/metadata-backup-writer.ts'
import { metadataKey } from '../backup/stored-metadata.ts'
import { markerKey } from '../marker.ts'
import { setUp } from '../testing/lost-cluster.ts'
import type { TestBroker } from '../testing/test-broker.ts'
import { ClusterRestorer } from './cluster-restorer.ts'
import { reportKey } from './restore-report.ts'

it('reaches the same state after an outage from any request on, and a rerun', async () => {
  for (let failing = 1, isInterrupted = true; isInterrupted; failing++) {
    const { store, old, newCluster, positions } = await setUp()
    const { image, restore } = newCluster('new')
    let requests = 0
    store.fault = () =>
      ++requests >= failing ? new ObjectStoreError('UNAVAILABLE', 'down') : undefined
    isInterrupted = isError(await restore())
    store.fault = undefined
    expect(await restore()).toMatchObject({ report: undefined })
    const ownerEpoch = 5_000_000 + LEADER_EPOCHS_PER_HISTORY
    expect(image.restore).toMatchObject({ phase: 'loading', ownerEpoch })
    expect([...image.topics.keys()]).toEqual(['orders', 'plain', offsetsTopic])
    expect(image.remoteLogIds).toEqual(old.cluster.image.remoteLogIds)
    expect([...image.remoteManifests.values()]).toEqual([new Set([0, 1, 2])])
    const orders = { partitions: [false, true, false].map((isMissing) => ({ isMissing })) }
    expect(await restore(true)).toMatchObject({ report: { topics: [orders, {}, {}] } })
    expect(image.nextProducerId).toBeGreaterThan(10n ** 9n)
    const partition = {
      leaderEpoch: ownerEpoch + 1,
      isRecovering: true,
      electionCause: 'store',
      isr: [expect.any(Number)],
      replicas: { length: 2 },
    }
    expect(image.topics.get('orders')?.partitions).toMatchObject([partition, partition, partition])
    const manifests = store.keys().filter((key) => key.endsWith('manifest'))
    expect(
      manifests.map((key) => manifestCodec.decode(store.read(key) as Buffer).ownerEpoch),
    ).toEqual(manifests.map((key) => (key.startsWith('logs/later/') ? 0 : ownerEpoch)))
    expect((await positions()).slice(4)).toEqual(['ahead:3', 'gone:undefined'])
  }
})

it('refuses a backup from before the baseline, and leaves the store unchanged', async () => {
  const { store, old, backUp, newCluster } = await setUp()
  old.cluster.image.features.set('naru.version', 13)
  old.createTopic('last', {})
  await backUp()
  const contents = () => store.keys().map((key) => [key, store.read(key)])
  const before = contents()
  const { image, restore } = newCluster('new')
  const message = expect.stringMatching(/at naru.version 13, but this version requires 14.*commit/)
  expect([await restore(true), await restore()]).toMatchObject([{ message }, { message }])
  expect([contents(), image.restore]).toEqual([before, undefined])
})

it('takes over a store in which every write changes the version, as with SSE-KMS', async () => {
  const { store, newCluster } = await setUp()
  store.hasUniqueVersions = true
  expect(await newCluster('new').restore()).toMatchObject({ report: undefined })
  expect(JSON.parse(`${store.read(markerKey)}`)).toMatchObject({ clusterId: 'new' })
})

it('gives the corrections of positions a leader epoch that no old disk has', async () => {
  const { store, old, newCluster } = await setUp()
  const { image, restore } = newCluster('new')
  await restore()
  const { topicId } = old.cluster.image.topics.get('__consumer_offsets') ?? {}
  const { epochs } = manifestCodec.decode(
    store.read(`backups/topics/${topicId}/0/manifest`) as Buffer,
  )
  const epoch = (image.restore?.leaderEpoch ?? 0) - 1
  expect(epochs).toEqual([
    { epoch: 4, startOffset: 0n },
    { epoch, startOffset: 4n },
  ])
})

it('does not take over again once it is complete and its report is gone', async () => {
  const { store, newCluster } = await setUp()
  const { image, restore } = newCluster('new')
  await restore()
  image.restore = image.restore && { ...image.restore, phase: 'complete' }
  expect(await restore()).toMatchObject({ report: { topics: { length: 3 } } })
  store.remove(reportKey(image.restore?.ownerEpoch ?? 0))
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

it('reports a partition that has lost all its objects, unlike one without records', async () => {
  const { store, newCluster, logPrefix } = await setUp()
  for (const key of store.keys(`${logPrefix}0/`)) store.remove(key)
  const empty = emptyManifest({ startOffset: 0n, endOffset: 0n })
  const claimed = claim(empty, { ownerEpoch: 0, leaderEpoch: 0 })
  store.write(`${logPrefix}1/manifest`, manifestCodec.encode(claimed))
  const orders = { partitions: [true, false, false].map((isMissing) => ({ isMissing })) }
  const expected = { report: { topics: [orders, {}, {}] } }
  const { restore } = newCluster('new')
  expect(await restore(true)).toMatchObject(expected)
  await restore()
  expect(await restore(true)).toMatchObject(expected)
})

it.each([false, true])('reports whether a backup has lost all its objects: %s', async (isLost) => {
  const { store, newCluster, pricesPrefix } = await setUp(true)
  for (const key of isLost ? store.keys(pricesPrefix) : []) store.remove(key)
  const prices = { name: 'prices', partitions: [{ isMissing: isLost }, {}] }
  const expected = { report: { topics: [{}, {}, prices, {}] } }
  const { restore } = newCluster('new')
  expect(await restore(true)).toMatchObject(expected)
  await restore()
  expect(await restore(true)).toMatchObject(expected)
})

it('reports the segments that an outdated manifest does not list', async () => {
  const { store, newCluster, logPrefix } = await setUp()
  const empty = emptyManifest({ startOffset: 0n, endOffset: 0n })
  const outdated = claim(empty, { ownerEpoch: 0, leaderEpoch: 0 })
  store.write(`${logPrefix}0/manifest`, manifestCodec.encode(outdated))
  const orders = { partitions: [3n, 0n, 0n].map((unlistedEndOffset) => ({ unlistedEndOffset })) }
  expect(await newCluster('new').restore(true)).toMatchObject({
    report: { topics: [orders, {}, {}] },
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

it('backs up only changed metadata, and none that is older', async () => {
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
  cluster.index -= 5n
  await backUp()
  expect(store.read(metadataKey)).toBe(second)
  expect([writer.status.failure?.code, old.aheadReports]).toEqual(['FENCED', 1])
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

it('completes in one run although every request fails at first', async () => {
  const { clock, store, newCluster, positions } = await setUp()
  const { image, broker } = newCluster('new')
  const failed = new Set<string>()
  store.fault = ({ method, key }) => {
    if (failed.delete(method + key)) return undefined
    failed.add(method + key)
    return new ObjectStoreError('UNAVAILABLE', 'down')
  }
  const restorer = new ClusterRestorer(broker.ports)
  while (image.restore?.phase !== 'loading')
    expect(await clock.drive(restorer.restore({ isDryRun: false }))).toMatchObject({
      report: undefined,
    })
  store.fault = undefined
  expect((await positions()).slice(4)).toEqual(['ahead:3', 'gone:undefined'])
})

it('tells the loser of a race for the marker that another cluster has won', async () => {
  const { store, newCluster } = await setUp()
  const winner = { format: 0, storeId: 's', clusterId: 'winner', ownerEpoch: 10 ** 9 }
  store.fault = ({ method }) =>
    void (method === 'replace' && store.write(markerKey, Buffer.from(JSON.stringify(winner))))
  expect(await newCluster('loser').restore()).toMatchObject({
    message: expect.stringContaining('Another cluster has taken the store over'),
  })
})

it('keeps a topic compacted until its backup is loaded', async () => {
  const { newCluster } = await setUp(true)
  const { image, broker, restore } = newCluster('new')
  await restore()
  const alter = (topic: string, value: string | null) => {
    const operation = value === null ? 'delete' : 'set'
    const changes = [{ name: 'cleanup.policy', operation, value }] as const
    broker.cluster.runOrThrow({ type: 'alterTopicConfig', topic, changes, validateOnly: false })
  }
  for (const policy of ['delete', null])
    expect(() => alter('prices', policy)).toThrow('until naru cluster restore has loaded')
  alter('prices', 'compact,delete')
  alter('orders', 'delete')
  alter('plain', 'delete')
  image.restore = image.restore && { ...image.restore, phase: 'complete' }
  alter('prices', 'delete')
})

it('never restores the backup of a topic that was no longer compacted at a restore', async () => {
  const { clock, old, upload, newCluster } = await setUp()
  upload(`${backupsRoot}${old.cluster.image.topics.get('plain')?.topicId}/0/`)
  const { image, broker, restore } = newCluster('second')
  await restore()
  broker.ownerEpoch = image.restore?.ownerEpoch as number
  const resource = { resourceType: resourceTypes.topic, resourceName: 'plain' }
  replay(image, { type: 'config', ...resource, name: 'cleanup.policy', value: 'compact' })
  await clock.drive(new MetadataBackupWriter(broker.ports).runOnce())
  expect(await newCluster('third').restore()).toMatchObject({
    message: expect.stringMatching(/A fenced cluster.*restore plain-0 without records/),
  })
})

it('reports the topics whose uploads were disabled', async () => {
  const { old, backUp, newCluster } = await setUp(true)
  old.createTopic('paused', { 'cleanup.policy': 'compact', 'remote.log.copy.disable': 'true' })
  old.createTopic('local', { 'remote.log.copy.disable': 'true' })
  await backUp()
  const status = await newCluster('new').restore(true)
  const topics = isError(status) ? [] : status.report?.topics
  expect(topics?.filter((it) => it.isCopyDisabled)).toMatchObject([{ name: 'paused' }])
})

it('lets the restored cluster replace a backup that the old one has announced', async () => {
  const { clock, old, backUp, newCluster } = await setUp(true)
  old.cluster.runOrThrow({ type: 'bindRemoteStore', storeId: 's', backupStamp: 0n })
  old.createTopic('later')
  await backUp()
  const { broker, restore } = newCluster('second')
  await restore()
  broker.ownerEpoch = broker.cluster.image.restore?.ownerEpoch as number
  broker.cluster.runOrThrow({ type: 'bindRemoteStore', storeId: 's', backupStamp: 0n })
  const writer = new MetadataBackupWriter(broker.ports)
  await clock.drive(writer.runOnce())
  expect(writer.status.failure).toBeUndefined()
})

it('takes no partition that a fenced cluster has added into the next restore', async () => {
  const { clock, upload, newCluster, pricesPrefix } = await setUp(true)
  const { broker, restore } = newCluster('second')
  await restore()
  broker.ownerEpoch = broker.cluster.image.restore?.ownerEpoch as number
  const backUp = () => clock.drive(new MetadataBackupWriter(broker.ports).runOnce())
  await backUp()
  upload(pricesPrefix.replace(/0\/$/, '2/'))
  const prices = { name: 'prices', partitions: { length: 2 } }
  const third = newCluster('third')
  expect(await third.restore(true)).toMatchObject({ report: { topics: [{}, {}, prices, {}] } })
  const { image } = broker.cluster
  image.restore = image.restore && { ...image.restore, phase: 'complete' }
  const growth = { name: 'prices', count: 3, assignments: null, validateOnly: false }
  broker.cluster.runOrThrow({ type: 'createPartitions', ...growth })
  await backUp()
  expect(await third.restore()).toMatchObject({
    message: expect.stringMatching(/A fenced cluster.*restore prices-2 without records/),
  })
})

it.each([
  [{}, [3n, 0n, 1n]],
  [{ 'retention.ms': '-1' }, [0n, 0n, 0n]],
  [{ 'retention.ms': '-1', 'retention.bytes': '0' }, [3n, 0n, 1n]],
])('reports the records that are past the retention of %j', async (configs, orders) => {
  const { old, backUp, newCluster } = await setUp(true)
  const resource = { resourceType: resourceTypes.topic, resourceName: 'orders' }
  for (const [name, value] of Object.entries(configs))
    replay(old.cluster.image, { type: 'config', ...resource, name, value })
  old.createTopic('later')
  await backUp()
  const status = await newCluster('new').restore(true)
  const topics = isError(status) ? [] : (status.report?.topics ?? [])
  const expired = topics.map((it) => [it.name, it.partitions.map((p) => p.expiredCount)])
  expect(Object.fromEntries(expired)).toMatchObject({ orders, prices: [0n, 0n] })
})

it.each([
  { retentionMs: null, hasBuiltInRetention: true, expired: 0n },
  { retentionMs: null, hasBuiltInRetention: false, expired: 1n },
  { retentionMs: '604800000', hasBuiltInRetention: true, expired: 1n },
])('reports old records of a backup only under a retention that is set: %o', async (test) => {
  const { old, backUp, newCluster } = await setUp(true)
  const topic = { resourceType: resourceTypes.topic, resourceName: 'prices' }
  const brokers = { resourceType: resourceTypes.broker, resourceName: '' }
  const { image } = old.cluster
  replay(image, { type: 'config', ...topic, name: 'cleanup.policy', value: 'compact,delete' })
  replay(image, { type: 'config', ...brokers, name: 'log.retention.ms', value: test.retentionMs })
  old.createTopic('later')
  await backUp()
  const { broker, restore } = newCluster('new')
  broker.hasBuiltInRetention = test.hasBuiltInRetention
  const status = await restore(true)
  const topics = isError(status) ? [] : (status.report?.topics ?? [])
  const [partition] = topics.find(({ name }) => name === 'prices')?.partitions ?? []
  expect(partition?.expiredCount).toBe(test.expired)
})

it('restores the topics of a queue, and does not report their records as expired', async () => {
  const { old, backUp, newCluster } = await setUp(true)
  const changes = [{ name: 'naru.share.defaults', operation: 'set', value: 'queue' } as const]
  old.cluster.runOrThrow({ type: 'alterGroupConfig', group: 'g', changes, validateOnly: false })
  old.cluster.runOrThrow({ type: 'alterQueueTopics', group: 'g', added: ['orders'], removed: [] })
  await backUp()
  const { image, restore } = newCluster('new')
  const partitions = [0n, 0n, 0n].map((expiredCount) => ({ expiredCount }))
  expect(await restore(true)).toMatchObject({ report: { topics: [{ partitions }, {}, {}, {}] } })
  await restore()
  expect(image.queuesByTopic.get('orders')).toEqual(new Set(['g']))
})

it('reports the backups of topics that the metadata neither has nor has deleted', async () => {
  const { old, upload, backUp, newCluster } = await setUp(true)
  const deletedId = old.createTopic('deleted', { 'cleanup.policy': 'compact' })
  old.deleteTopic('deleted')
  await backUp()
  const laterId = old.createTopic('later', { 'cleanup.policy': 'compact' })
  for (const topicId of [deletedId, laterId]) upload(`${backupsRoot}${topicId}/0/`)
  expect(await newCluster('new').restore(true)).toMatchObject({
    report: { unknownBackupIds: [laterId] },
  })
})

it.each([true, false])(
  'reports ACLs only if it cannot enforce them (hasAuthorizer: %s)',
  async (hasAuthorizer) => {
    const { clock, old, backUp, newCluster } = await setUp()
    const resource = {
      resourceType: 'TOPIC',
      resourceName: 'orders',
      patternType: 'LITERAL',
    } as const
    const acl = {
      ...resource,
      principal: 'User:ada',
      host: '*',
      operation: 'READ',
      permission: 'DENY',
    } as const
    old.cluster.runOrThrow({ type: 'createAcls', acls: [acl] })
    await backUp()
    const restorer = new ClusterRestorer({ ...newCluster('new').broker.ports, hasAuthorizer })
    expect(await clock.drive(restorer.restore({ isDryRun: true }))).toMatchObject({
      report: { unenforcedAclCount: hasAuthorizer ? 0 : 1, changedTopicDefaults: [] },
    })
  },
)

it('leaves a deleted topic deleted, and retains it until the same deadline', async () => {
  const { old, backUp, newCluster } = await setUp()
  old.deleteTopic('orders')
  await backUp()
  const { image, restore } = newCluster('new')
  await restore()
  expect([image.topics.has('plain'), image.topics.has('orders')]).toEqual([true, false])
  expect(image.deletedRemoteLogs).toEqual(old.cluster.image.deletedRemoteLogs)
})
