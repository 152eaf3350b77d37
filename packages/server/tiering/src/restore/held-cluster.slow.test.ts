// A cluster on its own disks, in a new history, with a store that may be ahead of them.
import { ObjectStoreError } from '@naru/base'
import { configKey, imageRecords, isHeld, replay, restoreImage, retainedLogs } from '@naru/metadata'
import { isError, offsetsTopic, resourceTypes } from '@naru/model'
import { advanceStart, manifestCodec } from '@naru/remote-log'
import { expect, it } from 'vitest'
import { MetadataBackupWriter } from '../backup/metadata-backup-writer.ts'
import { metadataKey, storedMetadataCodec } from '../backup/stored-metadata.ts'
import { setUp } from '../testing/lost-cluster.ts'
import { ClusterRestorer, type RestoreRequest } from './cluster-restorer.ts'

type Source = RestoreRequest['source']

/** The disks have every record of the store, until `ends` says otherwise. */
async function hold(changeAfterCopy?: (test: Awaited<ReturnType<typeof setUp>>) => void) {
  const test = await setUp(true)
  const { clock, store, old, backUp, logPrefix } = test
  const { cluster } = old
  const { image } = cluster
  for (const key of [...store.keys('logs/later/'), ...store.keys(`${logPrefix}2/`)])
    store.remove(key)
  image.clusterId = 'old'
  cluster.runOrThrow({ type: 'bindRemoteStore', storeId: 's', backupStamp: 0n })
  await backUp()
  const copy = imageRecords(image)
  changeAfterCopy?.(test)
  await backUp()
  restoreImage(image, copy)
  cluster.runOrThrow({ type: 'startHistory', cause: 'restored-disks', parentId: 0n })
  /** By partition name. Undefined stands for a partition without a leader. */
  const ends = new Map<string, bigint | undefined>()
  old.compareLog = async ({ topicId, partition }, manifest) => {
    const name = `${image.topicsById.get(topicId)?.name}-${partition}`
    const endOffset = ends.has(name) ? ends.get(name) : manifest.endOffset
    if (endOffset === undefined) return undefined
    const isBehind = endOffset < manifest.endOffset
    const sharedEndOffset = isBehind ? endOffset : manifest.endOffset
    const offsets = { startOffset: 0n, endOffset, sharedEndOffset, stableEndOffset: endOffset }
    return { ...offsets, isBehind, isPrefixExpired: false }
  }
  /** Plays the brokers, which delete the logs of a topic that is replaced. */
  async function restore(source?: Source, isDryRun = false) {
    const running = new ClusterRestorer(old.ports).restore({ isDryRun, source })
    await clock.drive(clock.sleep(1_000))
    for (const { topicId, pendingBrokers } of [...image.deletedTopics.values()])
      for (const nodeId of pendingBrokers)
        cluster.run({ type: 'confirmDeletion', nodeId, deletions: [{ topicId, partition: -1 }] })
    return clock.drive(running)
  }
  async function losses() {
    const status = await restore(undefined, true)
    const conflicts = isError(status) ? [] : (status.report?.conflicts ?? [])
    return conflicts.map((it) => `${it.lostBy} ${it.topic}: ${it.description}`)
  }
  const manifestAt = (prefix: string) =>
    manifestCodec.decode(store.read(`${prefix}manifest`) as Buffer)
  const causes = (topic: string) =>
    image.topics.get(topic)?.partitions.map((it) => it.electionCause)
  return { ...test, image, ends, restore, losses, manifestAt, causes }
}

const undecided = { message: expect.stringMatching(/The store is ahead.*--from store/) }

it('takes over a store that is not ahead by itself, and changes no topic', async () => {
  const { image, ends, restore, losses, manifestAt, logPrefix, positions } = await hold()
  ends.set('orders-0', 9n)
  const topics = structuredClone(image.topics)
  expect(await losses()).toEqual([])
  expect(await restore()).toMatchObject({ report: { keepsMetadata: true } })
  expect(image.restore).toMatchObject({ phase: 'complete', choice: 'none' })
  const { firstLeaderEpoch: ownerEpoch } = image.history ?? {}
  expect(manifestAt(`${logPrefix}0/`)).toMatchObject({ ownerEpoch, endOffset: 3n })
  expect([...image.topics.keys()]).toEqual([...topics.keys()])
  expect(await positions()).toHaveLength(4)
})

it('writes nothing to a store that is ahead, and shows what each choice loses', async () => {
  const { store, image, ends, restore, losses } = await hold(({ old }) => {
    old.createTopic('later')
    old.deleteTopic('plain')
  })
  ends.set('orders-0', 1n).set('prices-0', undefined).set('prices-1', 4n)
  store.onChange = ({ key }) => expect.unreachable(key)
  expect(await restore()).toMatchObject(undecided)
  expect((await losses()).sort()).toEqual([
    'disks later: the topic and its records, which are only in the store',
    'disks orders: offsets 1 to 2 in the store',
    'disks prices: offsets 0 to 0 in the store, unless its next leader has them (it has none now)',
    'store plain: the topic and its records, which are only on the disks',
    'store prices: any records that are only on the disks (it has no leader to compare)',
    'store prices: offsets 0 to 3 on the disks',
  ])
  expect(image.restore?.phase).toBe('comparing')
})

it('warns that a partition without a leader can cause its whole topic to be replaced', async () => {
  const { ends, losses } = await hold()
  ends.set('orders-0', undefined).set('orders-1', 5n)
  expect(await losses()).toContain(
    'store orders: any records that are only on the disks, if partition 0 has diverged (it has no leader to compare)',
  )
})

it('lists the partitions that a topic loses if the store replaces it', async () => {
  const { image, ends, losses } = await hold(({ old }) => void old.createTopic('later'))
  const [first] = image.topics.get('prices')?.partitions ?? []
  if (first !== undefined) replay(image, { type: 'partition', ...first, partition: 2 })
  ends.set('prices-0', 0n)
  expect(await losses()).toContain(
    'store prices: the partition and its records, which are only on the disks',
  )
})

it('waits for a leader of each partition, and then takes over by itself', async () => {
  const { image, ends, restore } = await hold()
  ends.set('orders-0', undefined)
  expect(await restore()).toMatchObject({ message: expect.stringContaining('Start their brokers') })
  ends.clear()
  await restore()
  expect(image.restore).toMatchObject({ phase: 'complete', choice: 'none' })
})

it.each(['disks', 'store'] as const)(
  'carries out the choice of the %s only once every leader has compared its log',
  async (source) => {
    const { image, ends, restore, causes, manifestAt, pricesPrefix } = await hold()
    ends.set('orders-0', 1n).set('prices-0', undefined)
    const message = expect.stringContaining('Cannot compare prices-0 with the store')
    expect([await restore(source), isHeld(image)]).toMatchObject([{ message }, true])
    ends.set('prices-0', 7n)
    await restore(source)
    expect([isHeld(image), manifestAt(pricesPrefix).isReplaceable]).toEqual([false, false])
    expect(causes('prices')).toEqual(['clean', 'clean'])
  },
)

it('does not choose the disks while the only eligible replica of a remote log is down', async () => {
  const { image, ends, restore, manifestAt, logPrefix } = await hold()
  const { topicId = '', partitions = [] } = image.topics.get('orders') ?? {}
  const { leader: nodeId = 0, leaderEpoch = 0, partitionEpoch = 0 } = partitions[0] ?? {}
  const offline = {
    leader: -1,
    leaderEpoch,
    partitionEpoch,
    isr: [],
    elr: [nodeId],
    lastKnownElr: [],
  }
  replay(image, { type: 'partitionStates', topicId, partitions: [{ partition: 0, ...offline }] })
  const broker = image.brokers.get(nodeId)
  if (broker !== undefined) image.brokers.set(nodeId, { ...broker, isFenced: true })
  ends.set('orders-0', undefined)
  expect(await restore('disks')).toMatchObject({
    message: expect.stringContaining('Start its brokers'),
  })
  ends.set('orders-0', 1n)
  await restore('disks')
  expect([isHeld(image), manifestAt(`${logPrefix}0/`).endOffset]).toEqual([false, 1n])
})

it.each([
  { source: 'disks', expected: { startOffset: 0n, endOffset: 0n } },
  { source: 'store', expected: { startOffset: 2n, endOffset: 3n } },
] as const)(
  'lets the $source decide about records that were deleted since the copy',
  async ({ source, expected }) => {
    const { store, restore, losses, manifestAt, logPrefix } = await hold()
    const deleted = advanceStart(manifestAt(`${logPrefix}0/`), 2n)
    store.write(`${logPrefix}0/manifest`, manifestCodec.encode(deleted))
    expect(await restore()).toMatchObject(undecided)
    expect(await losses()).toEqual([
      'disks orders: the deletion of offsets 0 to 1. Its log is uploaded again',
      'store orders: offsets 0 to 1 on the disks, which were deleted since',
    ])
    await restore(source)
    expect(manifestAt(`${logPrefix}0/`)).toMatchObject(expected)
  },
)

it.each([undefined, 'disks'] as const)(
  'keeps a deletion that the retention on the disks would repeat (choice: %s)',
  async (source) => {
    const { old, store, image, ends, restore, manifestAt, logPrefix } = await hold()
    if (source !== undefined) ends.set('prices-0', 0n)
    const deleted = advanceStart(manifestAt(`${logPrefix}0/`), 2n)
    store.write(`${logPrefix}0/manifest`, manifestCodec.encode(deleted))
    const { compareLog } = old
    old.compareLog = async (name, manifest) => {
      const local = await compareLog(name, manifest)
      return local && { ...local, isPrefixExpired: true }
    }
    await restore(source)
    expect(image.restore).toMatchObject({ phase: 'complete', choice: source ?? 'none' })
    expect(manifestAt(`${logPrefix}0/`)).toMatchObject({ startOffset: 2n, endOffset: 3n })
  },
)

it('replaces a tiered topic whose disks have other records at the end of its remote log', async () => {
  const { old, store, image, restore, losses, manifestAt, logPrefix } = await hold()
  const before = image.topics.get('orders')
  const remoteLogIds = new Map(image.remoteLogIds)
  const { compareLog } = old
  old.compareLog = async (target, manifest) => {
    const local = await compareLog(target, manifest)
    if (local === undefined || target.topicId !== before?.topicId) return local
    // The fingerprint of the first owner exposes the first partition.
    const isBehind = target.partition === 0 && (manifest.ownerEpoch === 0 || manifest.hasDiverged)
    return { ...local, endOffset: 9n, isBehind, sharedEndOffset: isBehind ? 0n : 3n }
  }
  expect((await losses()).filter((loss) => loss.startsWith('store orders'))).toEqual([
    'store orders: offsets 0 to 8 on the disks',
    'store orders: offsets 3 to 8 on the disks',
  ])
  const outage = new ObjectStoreError('MISCONFIGURED', 'down')
  store.fault = () => (manifestAt(`${logPrefix}0/`).ownerEpoch > 0 ? outage : undefined)
  expect(isError(await restore('store'))).toBe(true)
  store.fault = undefined
  await restore('store')
  expect(image.topics.get('orders')).not.toBe(before)
  expect([isHeld(image), image.remoteLogIds]).toEqual([false, remoteLogIds])
  expect([...image.deletedRemoteLogs.values()].map(({ topic }) => topic)).not.toContain('orders')
})

it('still replaces a compacted topic that has diverged after an interruption', async () => {
  const { old, store, image, restore, manifestAt, pricesPrefix, causes } = await hold()
  const topicId = image.topics.get('prices')?.topicId
  const { compareLog } = old
  old.compareLog = async (target, manifest) => {
    const local = await compareLog(target, manifest)
    if (local === undefined || target.topicId !== topicId || target.partition > 0) return local
    const isBehind = manifest.ownerEpoch === 0 || manifest.hasDiverged
    return { ...local, isBehind, sharedEndOffset: isBehind ? 0n : local.endOffset }
  }
  const outage = new ObjectStoreError('MISCONFIGURED', 'down')
  store.fault = () => (manifestAt(pricesPrefix).ownerEpoch > 0 ? outage : undefined)
  expect(isError(await restore('store'))).toBe(true)
  store.fault = undefined
  await restore('store')
  expect(causes('prices')).toEqual(['store', 'store'])
})

it('offers the deleter no backup of an earlier history', async () => {
  const { clock, old } = await setUp(true)
  const writer = new MetadataBackupWriter(old.ports)
  await clock.drive(writer.runOnce())
  expect(writer.backup).toBeDefined()
  old.cluster.runOrThrow({ type: 'startHistory', cause: 'store-ahead', parentId: 0n })
  expect(writer.backup).toBeUndefined()
})

it.each([
  { offset: 0n, isAhead: false },
  { offset: 1n, isAhead: true },
])(
  'knows a backup by an announcement that was never confirmed: %o',
  async ({ offset, isAhead }) => {
    const { store, image, restore } = await hold()
    const stored = storedMetadataCodec.decode(store.read(metadataKey) as Buffer)
    const topics = stored.backup.topics.filter(({ name }) => name !== 'plain')
    const stamp = -(image.backupStamp + offset)
    const backup = { ...stored.backup, topics }
    store.write(metadataKey, storedMetadataCodec.encode({ ...stored, stamp, backup }))
    await restore()
    expect(isHeld(image)).toBe(isAhead)
  },
)

it('waits for a choice about the records of a topic that no metadata has', async () => {
  const { upload, restore } = await hold()
  upload('logs/later/0/')
  expect(await restore()).toMatchObject(undecided)
})

it('keeps the hold if the old cluster uploads between the comparison and the takeover', async () => {
  const { store, image, ends, restore, manifestAt, logPrefix } = await hold()
  store.onChange = () => ends.set('orders-0', 2n)
  expect(await restore()).toMatchObject(undecided)
  expect([isHeld(image), manifestAt(`${logPrefix}0/`).endOffset]).toEqual([true, 3n])
  await restore('disks')
  expect([isHeld(image), manifestAt(`${logPrefix}0/`).endOffset]).toEqual([false, 2n])
})

it('keeps the hold if the old cluster backs up a topic between the comparison and the takeover', async () => {
  const { store, image, restore } = await hold()
  const stored = storedMetadataCodec.decode(store.read(metadataKey) as Buffer)
  const topic = { topicId: `${'A'.repeat(21)}Q`, name: 'later', remoteLogId: null, configs: [] }
  const topics = [...stored.backup.topics, { ...topic, partitions: 1, replicationFactor: 1 }]
  const later = { ...stored, stamp: stored.stamp + 1n, backup: { ...stored.backup, topics } }
  store.onChange = () => {
    store.onChange = undefined
    store.write(metadataKey, storedMetadataCodec.encode(later))
  }
  expect([await restore(), isHeld(image)]).toMatchObject([undecided, true])
})

it('cuts a remote log back to before a transaction that is open on the disks', async () => {
  const { old, ends, restore, losses, manifestAt, logPrefix } = await hold()
  const { compareLog } = old
  ends.set('orders-0', 2n)
  old.compareLog = async (name, manifest) => {
    const local = await compareLog(name, manifest)
    return local?.isBehind ? { ...local, stableEndOffset: 1n } : local
  }
  expect(await losses()).toContain('disks orders: offsets 1 to 2 in the store')
  await restore('disks')
  expect(manifestAt(`${logPrefix}0/`).endOffset).toBe(1n)
})

it('recreates a topic only once every broker has deleted its logs', async () => {
  const { clock, old, image, ends, restore } = await hold()
  ends.set('prices-0', 0n)
  const running = new ClusterRestorer(old.ports).run({ isDryRun: false, source: 'store' })
  await clock.drive(clock.sleep(60_000))
  expect(image.topics.has('prices')).toBe(false)
  expect(await running).toMatchObject({ message: expect.stringContaining('has deleted its logs') })
  await restore('store')
  expect([image.topics.has('prices'), isHeld(image)]).toEqual([true, false])
})

it.each(['disks', 'store'] as const)(
  'reaches the same state from the %s after an outage from any request on',
  async (source) => {
    for (let failing = 1, isInterrupted = true; isInterrupted; failing += 3) {
      const test = await hold(({ old }) => {
        old.createTopic('later')
        const resource = { resourceType: resourceTypes.topic, resourceName: 'plain' }
        replay(old.cluster.image, { type: 'config', ...resource, name: 'retention.ms', value: '7' })
      })
      const { store, image, ends, restore, manifestAt, causes, logPrefix, pricesPrefix } = test
      ends.set('orders-0', 1n).set('prices-0', 0n).set('plain-0', 5n)
      const plain = image.topics.get('plain')
      let requests = 0
      store.fault = () =>
        ++requests >= failing ? new ObjectStoreError('MISCONFIGURED', 'down') : undefined
      isInterrupted = isError(await restore(source))
      store.fault = undefined
      await restore(source)
      const { backup } = storedMetadataCodec.decode(store.read(metadataKey) as Buffer)
      const state = {
        hasLater: [image.topics.has('later'), backup.topics.some(({ name }) => name === 'later')],
        retention: image.configs.get(configKey(resourceTypes.topic, 'plain'))?.get('retention.ms'),
        ends: [`${logPrefix}0/`, pricesPrefix].map((prefix) => manifestAt(prefix).endOffset),
        isReplaceable: manifestAt(pricesPrefix).isReplaceable,
        causes: ['orders', 'prices', offsetsTopic, 'plain'].map((name) => causes(name)?.join()),
        positions: (await test.positions()).slice(4),
      }
      const expected = {
        disks: {
          hasLater: [false, false],
          retention: undefined,
          ends: [1n, 1n],
          isReplaceable: true,
          causes: Array(4).fill('clean,clean'),
          positions: [],
        },
        store: {
          hasLater: [true, true],
          retention: '7',
          ends: [3n, 1n],
          isReplaceable: false,
          causes: ['store,clean', 'store,store', 'store,store', 'clean,clean'],
          positions: ['ahead:3', 'gone:undefined'],
        },
      }
      expect(state).toEqual(expected[source])
      expect([isHeld(image), image.deletedIds.size]).toEqual([false, 0])
      expect(image.topics.get('plain')).toBe(plain)
    }
  },
)

it('takes revoked and granted access from the store', async () => {
  const resource = {
    resourceType: 'TOPIC',
    resourceName: 'orders',
    patternType: 'LITERAL',
  } as const
  const aclOf = (principal: string) =>
    ({ ...resource, principal, host: '*', operation: 'READ', permission: 'ALLOW' }) as const
  const { image, restore } = await hold(({ old }) =>
    old.cluster.runOrThrow({ type: 'createAcls', acls: [aclOf('User:granted')] }),
  )
  replay(image, { type: 'acl', acl: aclOf('User:revoked') })
  expect(await restore()).toMatchObject(undecided)
  await restore('store')
  expect([...image.acls.values()]).toEqual([aclOf('User:granted')])
})

it('marks the report of a dry run as complete once the restore has ended', async () => {
  const { restore } = await hold()
  expect(await restore(undefined, true)).toMatchObject({ isComplete: false })
  await restore()
  expect(await restore(undefined, true)).toMatchObject({ isComplete: true })
})

it('rejects the other choice once one is recorded', async () => {
  const { ends, restore } = await hold()
  ends.set('orders-0', 1n)
  await restore('disks')
  expect(await restore('store')).toMatchObject({
    message: 'The cluster is restored from its disks',
  })
})

it('needs a choice about a deletion that only the backup of the metadata has', async () => {
  const { losses } = await hold(({ old, logPrefix }) => {
    const remoteLogId = logPrefix.split('/')[1] as string
    const deletion = { remoteLogId, partition: 0, startOffset: 2n, leaderEpoch: 9 }
    replay(old.cluster.image, { type: 'remoteStartOffset', ...deletion })
    old.cluster.runOrThrow({ type: 'bindRemoteStore', storeId: 's', backupStamp: 1n << 50n })
  })
  expect(await losses()).toContain(
    'store orders: offsets 0 to 1 on the disks, which were deleted since',
  )
})

it.each([
  ['applies a deletion that only the metadata has to the manifest', 9, 5n],
  ['keeps the records of later leaders than that of a recorded deletion', -1, 0n],
])('%s', async (_, leaderEpoch, startOffset) => {
  const { image, old, restore, manifestAt, logPrefix } = await hold()
  const remoteLogId = logPrefix.split('/')[1] as string
  replay(image, {
    type: 'remoteStartOffset',
    remoteLogId,
    partition: 0,
    startOffset: 5n,
    leaderEpoch,
  })
  const { compareLog } = old
  old.compareLog = async (key, manifest) => {
    const local = await compareLog(key, manifest)
    return local && { ...local, startOffset: manifest.startOffset }
  }
  await restore()
  expect(image.restore).toMatchObject({ phase: 'complete', choice: 'none' })
  expect(manifestAt(`${logPrefix}0/`).startOffset).toBe(startOffset)
  expect(image.remoteStartOffsets.size).toBe(0)
})

it('gives a retained log back to disks that predate its deletion', async () => {
  const { image, ends, restore, losses, manifestAt, logPrefix } = await hold(({ old }) =>
    old.deleteTopic('orders'),
  )
  ends.set('orders-0', 2n)
  expect(await losses()).toContain(
    'disks orders: its deletion, and any records in the store that are newer than the disks',
  )
  await restore('disks')
  expect([isHeld(image), image.topics.has('orders'), image.deletedRemoteLogs.size]).toEqual([
    false,
    true,
    0,
  ])
  expect(manifestAt(`${logPrefix}0/`)).toMatchObject({ startOffset: 0n, endOffset: 2n })
})

it('keeps a topic deleted and retained if the store is chosen', async () => {
  const { image, restore } = await hold(({ old }) => old.deleteTopic('orders'))
  await restore('store')
  expect([image.topics.has('orders'), retainedLogs(image)]).toMatchObject([
    false,
    [{ topic: 'orders' }],
  ])
})

it('inherits a retained topic that the disks have never known, without a choice', async () => {
  const { image, restore } = await hold(({ old, upload }) => {
    const topicId = old.createTopic('brief', { 'remote.storage.enable': 'true' })
    upload(`logs/${old.cluster.image.remoteLogIds.get(topicId)}/0/`)
    old.deleteTopic('brief')
  })
  await restore()
  expect(image.restore).toMatchObject({ phase: 'complete', choice: 'none' })
  expect(retainedLogs(image)).toMatchObject([{ topic: 'brief' }])
})
