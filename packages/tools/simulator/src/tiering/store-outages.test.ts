// Elections and deletions while the store is down. Only an unclean election waits for it (T6).
import { healthyNetwork, type SeededRandom, type SimulatedObjectStore } from '@naru/fakes'
import { isError } from '@naru/model'
import { encodeBatch } from '@naru/records'
import {
  appendFromCoordinator,
  endOfLeaderEpoch,
  type LocalReplica,
  logStartOffsetOf,
} from '@naru/replicas'
import { assert, expect, it, vi } from 'vitest'
import { healthyDisk } from '../cluster/cluster-options.ts'
import { fixedTopic } from '../replication/fixed-topic.ts'
import { ReplicationCluster } from '../replication/replication-cluster.ts'
import {
  randomFailoverOptions,
  randomReplicationOptions,
} from '../replication/replication-options.ts'
import { BucketOracle } from './bucket-oracle.ts'
import { DeletionOracle } from './deletion-oracle.ts'

const { name, topicId } = fixedTopic
const topicConfigs = {
  'remote.storage.enable': 'true',
  'local.retention.ms': '1',
  'naru.remote.upload.interval.ms': '100',
  'min.insync.replicas': '1',
  'unclean.leader.election.enable': 'true',
}

/** Three brokers, and a partition whose only record has left the disks of `replicas`. */
async function start(replicas: number[], tiering = {}) {
  const cluster = new ReplicationCluster(1, {
    cluster: (random: SeededRandom) => ({
      ...randomFailoverOptions(random),
      voters: 3,
      observers: 0,
      network: healthyNetwork,
      disk: healthyDisk,
      skewMs: 0,
    }),
    data: (random: SeededRandom) => ({
      ...randomReplicationOptions(random),
      directories: 1,
      slowDiskChance: 0,
      revokesCommits: true,
      tiering: { segmentBytes: 1_000, chunkBytes: 1_000, pageSize: 4, ...tiering },
      brokerSettings: {
        'remote.log.storage.system.enable': true,
        'naru.remote.storage.url': 's3://simulated',
        'remote.log.manager.task.interval.ms': 100,
        'log.retention.check.interval.ms': 200,
      },
    }),
  })
  const { clock, committedMetadata, nodes } = cluster
  const state = () => committedMetadata.image.topicsById.get(topicId)?.partitions[0]
  const replicaOn = (nodeId: number) => cluster.brokerOf(nodeId)?.partitions?.get(name, 0)
  const leader = () => replicaOn(state()?.leader ?? -1) as LocalReplica
  const until = async (isDone: () => boolean) => {
    await cluster.runUntil(clock.monotonic() + 30_000, isDone)
    expect(isDone(), JSON.stringify(state())).toBe(true)
  }
  const submit = (command: Parameters<typeof cluster.submit>[0]) =>
    cluster.submit(command, cluster.random)
  /** Waits for a leader in a later epoch than the current one. */
  const elect = async (cause: () => void) => {
    const previous = state()?.leaderEpoch ?? -1
    cause()
    for (const node of nodes) cluster.start(node)
    await until(() => (leader()?.leader?.leaderEpoch ?? -1) > previous)
  }
  for (const node of nodes) cluster.start(node)
  await until(() => {
    const { brokers, remoteStoreId } = committedMetadata.image
    return nodes.every(({ id }) => brokers.get(id)?.isFenced === false) && Boolean(remoteStoreId)
  })
  const configs = Object.entries(topicConfigs).map(([key, value]) => ({ name: key, value }))
  const assignments = [{ partition: 0, replicas }]
  const topic = { name, partitions: -1, replicationFactor: -1, assignments, configs }
  await elect(() => submit({ type: 'createTopic', topic, topicId, validateOnly: false }))
  const append = (value: Buffer | null = null) => {
    const timestamp = BigInt(Math.floor(clock.now()))
    appendFromCoordinator(leader(), encodeBatch([{ key: null, value, headers: [], timestamp }]))
  }
  append()
  const epoch = leader().epochOf(0n)
  await until(() => replicas.every((id) => replicaOn(id)?.log.logStartOffset === 1n))
  return {
    cluster,
    store: cluster.objectStore as SimulatedObjectStore,
    state,
    leader,
    until,
    elect,
    submit,
    replicaOn,
    append,
    /** Appends `count` records, each in its own segment on every replica. */
    async write(count: number) {
      for (let index = 0; index < count; index++) {
        for (const id of replicas) replicaOn(id)?.log.roll()
        append()
        await until(() => leader().leader?.highWatermark === leader().log.logEndOffset)
      }
    },
    async configure(key: string, value: string) {
      const changes = [{ name: key, operation: 'set', value } as const]
      const { config } = leader()
      submit({ type: 'alterTopicConfig', topic: name, changes, validateOnly: false })
      await until(() => leader().config !== config)
    },
    killAll() {
      for (const node of nodes) cluster.kill(node, { isPowerLost: false })
    },
    /** A consumer or a share group that has read the record validates its position like this. */
    expectValidPosition() {
      expect(leader().remoteLog?.range).toBeUndefined()
      const end = endOfLeaderEpoch(leader(), epoch)
      expect(isError(end) ? end.name : end).toEqual({ epoch, endOffset: 1n })
    },
  }
}

it.each([[[1]], [[1, 2, 3]]])(
  'replicas %j lead after all brokers were killed',
  async (replicas) => {
    const { store, elect, killAll, expectValidPosition } = await start(replicas)
    store.isDown = true
    for (let round = 0; round < 2; round++) {
      await elect(killAll)
      expectValidPosition()
    }
    killAll()
  },
)

it('a sole replica waits for the store only at its unclean election', async () => {
  const { cluster, store, state, leader, until, elect, killAll } = await start([1])
  // A broker misses only the logs that it has checkpointed.
  let isCheckpointed = false
  const { directory } = leader()
  void directory.checkpoint().then(() => (isCheckpointed = true))
  await until(() => isCheckpointed)
  await elect(() => {
    for (const node of cluster.nodes.slice(0, 1))
      for (const disk of cluster.disksOf(node)) cluster.loseLog(node, disk, `${name}-0`)
  })
  expect(state()?.isRecovering).toBe(true)
  await until(() => state()?.isRecovering === false)
  store.isDown = true
  await elect(killAll)
  killAll()
})

it('a replica that has copied no record validates a caught-up consumer', async () => {
  const { store, elect, submit, killAll, expectValidPosition } = await start([1])
  store.isDown = true
  const partitions = [{ topicId, partition: 0, replicas: [2] }]
  await elect(() =>
    submit({ type: 'reassignPartitions', allowReplicationFactorChange: false, partitions }),
  )
  expectValidPosition()
  await elect(killAll)
  expectValidPosition()
  killAll()
})

it('deletions free the disks during an outage, and survive failovers and its end', async () => {
  const test = await start([1, 2, 3])
  const { cluster, store, leader, replicaOn, until, elect, killAll } = test
  const startsAt = (offset: bigint) => () =>
    [1, 2, 3].every((id) => replicaOn(id)?.log.logStartOffset === offset)
  store.isDown = true
  await test.write(9)
  await elect(killAll)
  expect(logStartOffsetOf(leader())).toBe(-1n)
  await until(() => leader().leader?.highWatermark === 10n)
  cluster.onDeletingRecords(leader(), 4n)
  let result: unknown
  void leader()
    .deleteRecords(4n)
    .then((start) => (result = start))
  await until(() => result !== undefined)
  await elect(killAll)
  await until(startsAt(4n))
  expect([result, logStartOffsetOf(leader())]).toEqual([4n, 4n])
  cluster.onDeletingRecords(leader(), 9n)
  await test.configure('retention.bytes', '1')
  await until(startsAt(9n))
  await elect(killAll)
  store.isDown = false
  await until(() => cluster.committedMetadata.image.remoteStartOffsets.size === 0)
  expect(leader().remoteLog?.range).toMatchObject({ startOffset: 9n })
  killAll()
})

it("a follower's disk that is short of space loses only its uploaded segments", async () => {
  const test = await start([1, 2, 3])
  const { cluster, store, leader, replicaOn, until, killAll } = test
  await test.configure('local.retention.ms', '-2')
  await test.write(3)
  await until(() => leader().remoteLog?.range?.endOffset === 4n)
  const follower = cluster.nodes.find(({ id }) => replicaOn(id)?.followerReplica)
  assert(follower !== undefined)
  const log = replicaOn(follower.id)?.log as LocalReplica['log']
  for (const { disk } of cluster.disksOf(follower)) disk.usableBytes = 512 << 20
  await until(() => log.sizeBytes === 0)
  store.isDown = true
  await test.write(2)
  await cluster.runUntil(cluster.clock.monotonic() + 3_000, () => false)
  expect([log.logStartOffset, log.logEndOffset, logStartOffsetOf(leader())]).toEqual([4n, 6n, 0n])
  killAll()
})

it("a follower's disk that is short of space loses records that only shared objects had", async () => {
  const test = await start([1, 2, 3], { segmentBytes: 8 << 20, minRunsPerObject: 1 })
  const { cluster, store, leader, replicaOn, until, killAll } = test
  await test.configure('local.retention.ms', '-2')
  await test.configure('naru.remote.upload.interval.ms', '1000')
  await test.configure('segment.bytes', String(8 << 20))
  const follower = cluster.nodes.find(({ id }) => replicaOn(id)?.followerReplica)
  assert(follower !== undefined)
  const log = replicaOn(follower.id)?.log as LocalReplica['log']
  test.append(Buffer.alloc(300 << 10))
  await until(() => store.keys('shared/').some((key) => Number(store.read(key)?.length) > 1 << 18))
  expect([leader().remoteLog?.range?.endOffset, log.logEndOffset]).toEqual([1n, 2n])
  for (const { disk } of cluster.disksOf(follower)) disk.usableBytes = 128 << 20
  await until(() => log.sizeBytes === 0)
  expect([leader().remoteLog?.range?.endOffset, logStartOffsetOf(leader())]).toEqual([2n, 0n])
  killAll()
})

it('the oracle counts records that only the store has towards retention.bytes', async () => {
  const { cluster, store, leader, until, write, configure, killAll } = await start([1])
  await write(3)
  await until(() => leader().log.sizeBytes === 0)
  // This cluster does not track its commits, because of `revokesCommits`.
  const committed = cluster.invariants.committedOf(topicId, 0)
  const bytes = encodeBatch([{ key: null, value: null, headers: [], timestamp: 0n }])
  const batches = [0n, 1n, 2n, 3n].map((baseOffset) => {
    return { baseOffset, nextOffset: baseOffset + 1n, leaderEpoch: 0, prefixHash: 0, bytes }
  })
  vi.spyOn(committed, 'batches', 'get').mockReturnValue(batches)
  await configure('retention.bytes', String(2 * bytes.length))
  const oracle = new DeletionOracle(cluster, new BucketOracle(cluster, store, () => undefined))
  const [broker, leaderEpoch] = [cluster.brokerOf(1), leader().leader?.leaderEpoch]
  assert(broker !== undefined && leaderEpoch !== undefined)
  const update = { remoteLogId: 'id', topicId, partition: 0, leaderEpoch, isInManifest: false }
  oracle.onRecording(broker, { ...update, startOffset: 3n })
  expect(committed.deletedBefore).toBe(0n)
  oracle.onRecording(broker, { ...update, startOffset: 2n })
  expect(committed.deletedBefore).toBe(2n)
  killAll()
})
