import { SeededRandom, SimulatedClock, SimulatedObjectStore } from '@naru/fakes'
import { groupRecordCodec } from '@naru/group-coordinator'
import { remoteLogIdOf } from '@naru/metadata'
import { offsetsTopic } from '@naru/model'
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
import { MetadataBackupWriter } from '../backup/metadata-backup-writer.ts'
import { writeMarker } from '../marker.ts'
import { PartitionObjects, type StoredManifest } from '../partition-objects.ts'
import { readBackupSegment } from '../restore/backup-reader.ts'
import { ClusterRestorer } from '../restore/cluster-restorer.ts'
import { TestBroker } from './test-broker.ts'

const record = { key: null, value: null, headers: [], timestamp: 7n }

/** The bucket of three brokers. `orders` has one more partition than the metadata knows. */
export async function setUp(hasCompactedTopic = false) {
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
  const marker = { storeId: 's', clusterId: 'old', historyId: 0n, ownerEpoch: 0 }
  await clock.drive(writeMarker(old.ports.bucket.store, marker, undefined))
  const writer = new MetadataBackupWriter(old.ports)
  const backUp = () => clock.drive(clock.sleep(1_000).then(() => writer.runOnce()))
  await backUp()
  const newCluster = (clusterId: string) => {
    const broker = new TestBroker(clock, store, [1, 2])
    broker.cluster.image.clusterId = clusterId
    const restore = (isDryRun = false) =>
      clock.drive(new ClusterRestorer(broker.ports).restore({ isDryRun }))
    return { ...broker.cluster, broker, restore }
  }
  return {
    clock,
    store,
    upload: (prefix: string) => upload(prefix, [record]),
    old,
    writer,
    backUp,
    newCluster,
    logPrefix,
    pricesPrefix,
    positions: () => clock.drive(readPositions(store, offsetsId)),
  }
}

/** The committed offsets in the backup, as `GROUP:OFFSET`. */
async function readPositions(store: SimulatedObjectStore, offsetsId: string) {
  const objects = new PartitionObjects(store.connect(), offsetsId, 0, backupsRoot)
  const { manifest } = (await objects.readManifest()) as StoredManifest
  const reads = manifest.extents.map((it) => readBackupSegment(objects, manifest, it))
  const batches = (await Promise.all(reads)).flat()
  return batches
    .flatMap((batch) => recordsOf(batch))
    .map(({ key, value }) => {
      const decoded = groupRecordCodec.decode(key as Buffer, value)
      return decoded?.type === 'offset' && `${decoded.groupId}:${decoded.value?.offset}`
    })
}
