import { healthyNetwork, type SeededRandom } from '@naru/fakes'
import { shareGroupStateTopic } from '@naru/model'
import { apis } from '@naru/protocol'
import { encodeBatch } from '@naru/records'
import { appendFromCoordinator, type LocalReplica, logStartOffsetOf } from '@naru/replicas'
import { expect, it } from 'vitest'
import { healthyDisk } from '../cluster/cluster-options.ts'
import { CoordinatorClient } from '../groups/coordinator-client.ts'
import { fixedTopic } from '../replication/fixed-topic.ts'
import { ReplicationCluster } from '../replication/replication-cluster.ts'
import {
  randomFailoverOptions,
  randomReplicationOptions,
} from '../replication/replication-options.ts'
import { resetOffsets } from './share-clients.ts'

const { name, topicId } = fixedTopic
const retentionMs = 1_000
const groupId = 'workers'
const stateTopicId = 'c2hhcmUtc3RhdGUtdG9wAA'
const tiered = { 'remote.storage.enable': 'true', 'naru.remote.upload.interval.ms': '100' }

function append(replica: LocalReplica): void {
  const timestamp = BigInt(Math.floor(replica.deps.clock.now()))
  appendFromCoordinator(replica, encodeBatch([{ key: null, value: null, headers: [], timestamp }]))
}

function createCluster() {
  return new ReplicationCluster(1, {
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
      tiering: { segmentBytes: 1_000, chunkBytes: 1_000, pageSize: 4 },
      brokerSettings: {
        'remote.log.storage.system.enable': true,
        'naru.remote.storage.url': 's3://simulated',
        'remote.log.manager.task.interval.ms': 100,
        'log.retention.check.interval.ms': 200,
        'offsets.topic.num.partitions': 1,
      },
    }),
  })
}

/** Three brokers, and a partition whose only record is an unfinished job past `retention.ms`. */
async function start(topicConfigs: Record<string, string> = {}) {
  const cluster = createCluster()
  const { clock, committedMetadata, nodes } = cluster
  const image = () => committedMetadata.image
  const state = () => image().topicsById.get(topicId)?.partitions[0]
  const replicaOn = (nodeId: number) => cluster.brokerOf(nodeId)?.partitions?.get(name, 0)
  const leader = () => replicaOn(state()?.leader ?? -1) as LocalReplica
  const until = async (isDone: () => boolean) => {
    await cluster.runUntil(clock.monotonic() + 80_000, isDone)
    expect(isDone(), JSON.stringify(state())).toBe(true)
  }
  const passRetention = () => cluster.runUntil(clock.monotonic() + 2 * retentionMs, () => false)
  const submit = (command: Parameters<typeof cluster.submit>[0]) =>
    cluster.submit(command, cluster.random)
  /** Waits for a leader in a later epoch, and then for all replicas. */
  const elect = async (cause: () => void) => {
    const previous = state()?.leaderEpoch ?? -1
    cause()
    await until(() => (leader()?.leader?.leaderEpoch ?? -1) > previous)
    for (const node of nodes) cluster.start(node)
    await until(() => state()?.isr.length === 3 && nodes.every(({ id }) => replicaOn(id)))
  }
  for (const node of nodes) cluster.start(node)
  await until(() => nodes.every(({ id }) => image().brokers.get(id)?.isFenced === false))
  const configs = Object.entries({ 'retention.ms': `${retentionMs}`, ...topicConfigs }).map(
    ([key, value]) => ({ name: key, value }),
  )
  const assignments = [{ partition: 0, replicas: [1, 2, 3] }]
  const topic = { name, partitions: -1, replicationFactor: -1, assignments, configs }
  await elect(() => submit({ type: 'createTopic', topic, topicId, validateOnly: false }))
  // Only the third broker has the share state.
  const onThird = [{ partition: 0, replicas: [3] }]
  const compacted = [{ name: 'cleanup.policy', value: 'compact' }]
  const stateTopic = {
    ...topic,
    name: shareGroupStateTopic,
    assignments: onThird,
    configs: compacted,
  }
  submit({ type: 'createTopic', topic: stateTopic, topicId: stateTopicId, validateOnly: false })
  const changes = [{ name: 'naru.share.defaults', operation: 'set', value: 'queue' } as const]
  submit({ type: 'alterGroupConfig', group: groupId, changes, validateOnly: false })
  await passRetention()
  const admin = new CoordinatorClient(cluster, cluster.random, groupId)
  const seek = async (offset: bigint) => {
    let isDone = false
    const attempt = () =>
      resetOffsets(admin, { groupId, offsets: [offset] }, (isConfirmed) => {
        isDone = isConfirmed
        if (!isDone) clock.setTimer(100, attempt)
      })
    attempt()
    await until(() => isDone)
  }
  await seek(0n)
  append(leader())
  await passRetention()
  const localStarts = () => nodes.map(({ id }) => replicaOn(id)?.log.logStartOffset)
  const isDeleted = () =>
    logStartOffsetOf(leader()) === 1n && localStarts().every((it) => it === 1n)
  return {
    cluster,
    topic,
    admin,
    leader,
    until,
    passRetention,
    submit,
    elect,
    seek,
    localStarts,
    isDeleted,
  }
}

it.each([
  { kind: 'local', configs: {}, localStart: 0n },
  { kind: 'tiered', configs: tiered, localStart: 1n },
])('a $kind job outlives a failover and a restart, until it is finished', async (row) => {
  const { cluster, leader, elect, ...test } = await start(row.configs)
  const kill = (nodes: typeof cluster.nodes) => {
    for (const node of nodes) cluster.kill(node, { isPowerLost: false })
  }
  const expectKept = async () => {
    await test.passRetention()
    expect(logStartOffsetOf(leader())).toBe(0n)
    // The local copies of an uploaded record are not kept.
    expect(test.localStarts()).toEqual(Array(3).fill(row.localStart))
  }
  await expectKept()
  await elect(() => kill(cluster.nodes.filter(({ id }) => id === leader().deps.nodeId)))
  await expectKept()
  await elect(() => {
    kill(cluster.nodes)
    for (const node of cluster.nodes) cluster.start(node)
  })
  await expectKept()
  await test.seek(1n)
  await test.until(test.isDeleted)
  kill(cluster.nodes)
})

it.each([
  { means: 'retention.bytes', kind: 'local', configs: {} },
  { means: 'retention.bytes', kind: 'tiered', configs: tiered },
  { means: 'DeleteRecords', kind: 'local', configs: {} },
])('$means deletes a $kind job, and the count outlasts a failover', async ({ means, configs }) => {
  const { cluster, admin, leader, submit, until, isDeleted, ...test } = await start(configs)
  const changes = [{ name: 'retention.bytes', operation: 'set', value: '0' } as const]
  if (means === 'DeleteRecords') void leader().deleteRecords(1n)
  else submit({ type: 'alterTopicConfig', topic: name, changes, validateOnly: false })
  await until(isDeleted)
  await test.passRetention()
  await test.elect(() => cluster.kill(cluster.nodes[0]!, { isPowerLost: false }))
  append(leader())
  await test.passRetention()
  void leader().deleteRecords(2n)
  await test.passRetention()
  let position: unknown
  const describe = () =>
    admin.send({
      api: apis.describeShareGroupOffsets,
      request: { groups: [{ groupId, topics: null, details: { countsDelayed: false } }] },
      errorCode: ({ groups }) => groups[0]?.errorCode,
      onSuccess: ({ groups }) => {
        position = groups[0]?.topics[0]?.partitions[0]
      },
      onError: () => void cluster.clock.setTimer(100, describe),
    })
  describe()
  await until(() => position !== undefined)
  expect(position).toMatchObject({ startOffset: 2n, deletedCount: 2n })
  for (const node of cluster.nodes) cluster.kill(node, { isPowerLost: false })
})

it('without its coordinator, a queue keeps its jobs, but stops no other retention', async () => {
  const { cluster, leader, submit, until, passRetention, ...test } = await start()
  const topic = { ...test.topic, name: 'events', assignments: [{ partition: 0, replicas: [1] }] }
  submit({ type: 'createTopic', topic, topicId: 'dG9waWMtb2YtZXZlbnRzAA', validateOnly: false })
  const other = () => cluster.brokerOf(1)?.partitions?.get('events', 0) as LocalReplica
  await until(() => other()?.isLeading === true)
  void other().open()
  cluster.kill(cluster.nodes[2]!, { isPowerLost: false })
  await cluster.runUntil(cluster.clock.monotonic() + 12_000, () => false)
  append(other())
  await passRetention()
  expect([leader(), other()].map(logStartOffsetOf)).toEqual([0n, 1n])
  const changes = [{ name: 'retention.bytes', operation: 'set', value: '0' } as const]
  submit({ type: 'alterTopicConfig', topic: name, changes, validateOnly: false })
  await passRetention()
  expect(logStartOffsetOf(leader())).toBe(1n)
  for (const node of cluster.nodes) cluster.kill(node, { isPowerLost: false })
})
