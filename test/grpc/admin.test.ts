// Tests every metadata, group and admin RPC against three brokers, with valid and invalid requests.
import { status } from '@grpc/grpc-js'
import { type Client, connect } from '@naru/client'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { eventually } from '../support/eventually.ts'
import { GrpcStub, type ServiceName } from '../support/grpc-stub.ts'
import { TestCluster } from '../support/test-cluster.ts'

let cluster: TestCluster
let addresses: readonly string[]
let kafka: Client
const stubs: GrpcStub[] = []

beforeAll(async () => {
  cluster = await TestCluster.prepare({
    settings: {
      'offsets.topic.num.partitions': '3',
      'share.coordinator.state.topic.num.partitions': '3',
    },
  })
  addresses = await cluster.enableGrpc()
  for (const { id, settings } of cluster.brokers) settings.set('broker.rack', `rack-${id}`)
  await cluster.startAll()
  kafka = await connect(cluster.bootstrap)
  await kafka.admin.createTopic('orders', { partitions: 3, replicas: 3 })
  await using producer = kafka.producer()
  for (const value of ['a', 'b', 'c']) {
    await producer.send({ topic: 'orders', partition: 0, value: Buffer.from(value) })
  }
})

afterAll(async () => {
  for (const client of stubs) client[Symbol.dispose]()
  await kafka?.[Symbol.asyncDispose]()
  await cluster?.[Symbol.asyncDispose]()
})

function clientOf(service: ServiceName, broker = 0): GrpcStub {
  const client = new GrpcStub(addresses[broker] as string, service)
  stubs.push(client)
  return client
}

let barrierCount = 0

/**
 * Waits until every broker has applied the earlier metadata changes. A response shows that only for
 * the broker that sent it, so this makes one more change through each of them.
 */
async function waitForMetadata(): Promise<void> {
  for (const address of addresses) {
    using topics = new GrpcStub(address, 'TopicService')
    const configs = { 'delete.retention.ms': String(++barrierCount) }
    await topics.call('UpdateTopic', { name: 'orders', configs })
  }
}

const invalid = (field: string) => ({ code: status.INVALID_ARGUMENT, field })
const notFound = { code: status.NOT_FOUND }
/** Rejected by the controller rather than by field validation. */
const rejected = { code: status.INVALID_ARGUMENT }

describe('MetadataService', () => {
  let metadata: GrpcStub
  beforeAll(() => {
    metadata = clientOf('MetadataService')
  })

  it('describes the cluster and its broker addresses', async () => {
    const brokers = cluster.brokers.map(({ id, bootstrap }, index) => ({
      nodeId: id,
      rack: `rack-${id}`,
      isFenced: false,
      grpcAddress: addresses[index],
      kafkaListeners: [{ name: 'PLAINTEXT', address: bootstrap }],
    }))
    const received = await eventually('all brokers are unfenced', async () => {
      const response = await metadata.call('GetCluster')
      const allUnfenced = !JSON.stringify(response).includes('"isFenced":true')
      return allUnfenced && 'controllerId' in response ? response : undefined
    })
    expect(received).toEqual({
      clusterId: expect.stringMatching(/^.{22}$/),
      nodeId: 1,
      controllerId: expect.any(Number),
      brokers,
      maxMessageBytes: 16 << 20,
    })
  })

  it('paginates topics across concurrent deletions', async () => {
    for (const name of ['page-a', 'page-b', 'page-c']) await kafka.admin.createTopic(name)
    await waitForMetadata()
    const list = async (request: object) => {
      const { topics, nextPageToken } = await metadata.call('ListTopics', request)
      return [(topics as { name: string }[]).map(({ name }) => name), nextPageToken] as const
    }
    const [first, pageToken] = await list({ prefix: 'page-', pageSize: 2 })
    expect(first).toEqual(['page-a', 'page-b'])
    await kafka.admin.deleteTopic('page-b')
    await waitForMetadata()
    expect(await list({ prefix: 'page-', pageToken })).toEqual([['page-c'], ''])
    for (const request of [{ pageSize: -1 }, { pageSize: 1_001 }]) {
      await expect(metadata.call('ListTopics', request)).rejects.toMatchObject(invalid('page_size'))
    }
    const invalidTokenCall = metadata.call('ListTopics', { pageToken: 'page 2' })
    await expect(invalidTokenCall).rejects.toMatchObject(invalid('page_token'))
  })

  it('describes a topic, its leaders and its offsets', async () => {
    const { topic } = await metadata.call('GetTopic', { name: 'orders' })
    const replicas = expect.arrayContaining([1, 2, 3])
    const { partitions } = topic as { partitions: { leaderId: number }[] }
    expect(topic).toMatchObject({ name: 'orders', isInternal: false })
    expect(partitions).toHaveLength(3)
    expect(partitions[2]).toMatchObject({ partition: 2, replicaIds: replicas })
    const { partitions: located } = await metadata.call('LocatePartitions', { topics: ['orders'] })
    const [first] = located as Record<string, unknown>[]
    expect(first).toMatchObject({ topic: 'orders', partition: 0 })
    expect(first?.['grpcAddress']).toBe(addresses[(first?.['leaderId'] as number) - 1])

    const offsets = async (request: object) => {
      const response = await metadata.call('ListOffsets', { topic: 'orders', ...request })
      return (response['offsets'] as { offset: string }[]).map(({ offset }) => offset)
    }
    expect(await offsets({})).toEqual(['3', '0', '0'])
    expect(await offsets({ partitions: [0], position: { last: 2 } })).toEqual(['1'])
  })

  it('rejects invalid requests and unknown topics', async () => {
    const cases = [
      ['GetTopic', { name: 'order' }, notFound],
      ['GetTopic', {}, invalid('name')],
      ['LocatePartitions', {}, invalid('topics')],
      ['LocatePartitions', { topics: ['orders', 'order'] }, notFound],
      ['ListOffsets', { topic: 'order' }, notFound],
      ['ListOffsets', { topic: 'orders', partitions: [7] }, notFound],
      ['ListOffsets', { topic: 'orders', partitions: [1, 1] }, invalid('partitions')],
      ['ListOffsets', { topic: 'orders', position: { offset: -1 } }, invalid('position.offset')],
    ] as const
    for (const [method, request, expected] of cases) {
      await expect(metadata.call(method, request), method).rejects.toMatchObject(expected)
    }
  })

  it('WatchMetadata streams a snapshot followed by changes', async () => {
    const watch = metadata.watch('WatchMetadata', { topics: ['orders', 'seen-later'] })
    const next = async () => (await watch.next()).value
    const first = await next()
    const ids = Object(first?.['brokers']).map(({ nodeId }: { nodeId: number }) => nodeId)
    expect(ids.sort()).toEqual([1, 2, 3])
    expect(first?.['topics']).toMatchObject([{ name: 'orders' }])
    expect(first?.['isComplete']).toBe(true)
    await kafka.admin.createTopic('seen-later')
    const mentions = (message: unknown, text: string) => JSON.stringify(message).includes(text)
    await eventually('the new topic', async () =>
      mentions((await next())?.['topics'], 'seen-later') ? true : undefined,
    )
    await kafka.admin.deleteTopic('seen-later')
    await eventually('the topic deletion', async () =>
      mentions((await next())?.['deletedTopics'], 'seen-later') ? true : undefined,
    )
    await watch.return(undefined)
  })
})

describe('GroupService', () => {
  let groups: GrpcStub
  beforeAll(async () => {
    groups = clientOf('GroupService', 1)
    for (const group of ['billing', 'audit']) {
      const offset = { topic: 'orders', partition: 0, offset: 1n, leaderEpoch: -1, metadata: '' }
      await kafka.admin.groups.commit(group, [offset])
    }
  })

  it('paginates and describes groups', async () => {
    const first = await groups.call('ListGroups', { pageSize: 1 })
    const listed = { type: 'GROUP_TYPE_CLASSIC', state: 'Empty' }
    expect(first['groups']).toEqual([{ group: 'audit', ...listed }])
    const second = await groups.call('ListGroups', { pageToken: first['nextPageToken'] })
    expect(second).toEqual({ groups: [{ group: 'billing', ...listed }], nextPageToken: '' })
    const description = await groups.call('GetGroup', { group: 'billing' })
    expect(description).toMatchObject({ group: 'billing', ...listed, members: [] })
    const topicPartition = { topic: 'orders', partition: 0 }
    expect(await groups.call('GetGroupOffsets', { group: 'billing' })).toEqual({
      offsets: [{ ...topicPartition, offset: '1', endOffset: '3', lag: '2' }],
    })
  })

  it('WatchGroup streams lag until the group is deleted', async () => {
    const offset = { topic: 'orders', partition: 0, offset: 1n, leaderEpoch: -1, metadata: '' }
    await kafka.admin.groups.commit('watched', [offset])
    const watch = groups.watch('WatchGroup', { group: 'watched' })
    const lags = async () => (await watch.next()).value?.['offsets']
    expect(await lags()).toMatchObject([{ offset: '1', lag: '2' }])
    await kafka.admin.groups.commit('watched', [{ ...offset, offset: 3n }])
    expect(await lags()).toMatchObject([{ offset: '3', lag: '0' }])
    await kafka.admin.groups.delete('watched')
    await expect(watch.next()).rejects.toMatchObject(notFound)
  })

  it('resets group offsets, with a dry run', async () => {
    const request = { group: 'billing', to: { latest: {} } }
    const reset = { topic: 'orders', partition: 0, offsetBefore: '1', offsetAfter: '3' }
    const plan = await groups.call('SeekGroup', { ...request, validateOnly: true })
    expect(plan).toEqual({ offsets: [reset] })
    expect(await groups.call('SeekGroup', request)).toEqual(plan)
    const { offsets } = await groups.call('GetGroupOffsets', { group: 'billing' })
    expect(offsets).toMatchObject([{ offset: '3', lag: '0' }])
  })

  it('describes and seeks a share group', async () => {
    const group = 'workers'
    await kafka.admin.queues.setOffsets(group, [{ topic: 'orders', partition: 0, offset: 3n }])
    expect(await groups.call('GetGroup', { group })).toMatchObject({ type: 'GROUP_TYPE_SHARE' })
    await groups.call('SeekGroup', { group, to: { earliest: {} } })
    const { offsets } = await groups.call('GetGroupOffsets', { group })
    expect(offsets).toMatchObject([{ offset: '0', endOffset: '3', lag: '3' }])
    await groups.call('DeleteGroup', { group })
  })

  it('lists members and rejects resetting or deleting a non-empty group', async () => {
    const consumer = kafka.consumer({ groupId: 'shipping', protocol: 'consumer' })
    const records = consumer.subscribe(['orders'], { autoOffsetReset: 'earliest' })
    await records.next()
    const { members, type } = await groups.call('GetGroup', { group: 'shipping' })
    expect(type).toBe('GROUP_TYPE_CONSUMER')
    expect(members).toMatchObject([{ clientId: 'naru', topics: ['orders'] }])
    const nonEmptyGroup = {
      code: status.FAILED_PRECONDITION,
      details: expect.stringContaining('naru'),
    }
    for (const validateOnly of [true, false]) {
      const request = { group: 'shipping', to: { earliest: {} }, topics: ['orders'], validateOnly }
      await expect(groups.call('SeekGroup', request)).rejects.toMatchObject(nonEmptyGroup)
      await expect(groups.call('DeleteGroup', request)).rejects.toMatchObject(nonEmptyGroup)
    }
    await records.return(undefined)
  })

  it('deletes offsets and groups', async () => {
    const partitions = [{ topic: 'orders', partition: 0 }]
    await groups.call('DeleteGroupOffsets', { group: 'audit', partitions })
    await groups.call('DeleteGroup', { group: 'billing', validateOnly: true })
    await groups.call('DeleteGroup', { group: 'billing' })
    await expect(groups.call('GetGroup', { group: 'billing' })).rejects.toMatchObject(notFound)
  })

  it('rejects invalid requests', async () => {
    const cases = [
      ['GetGroup', {}, invalid('group')],
      ['GetGroup', { group: 'missing' }, notFound],
      ['GetGroupOffsets', { group: 'missing' }, notFound],
      ['DeleteGroup', { group: 'missing', validateOnly: true }, notFound],
      ['DeleteGroup', { group: 'missing' }, notFound],
      ['SeekGroup', { group: 'audit' }, invalid('to')],
      ['SeekGroup', { group: 'missing', to: { earliest: {} } }, invalid('topics')],
      ['SeekGroup', { group: 'audit', to: { earliest: {} }, topics: ['order'] }, notFound],
      ['DeleteGroupOffsets', { group: 'audit' }, invalid('partitions')],
      ['ListGroups', { pageSize: -5 }, invalid('page_size')],
    ] as const
    for (const [method, request, expected] of cases) {
      await expect(groups.call(method, request), method).rejects.toMatchObject(expected)
    }
  })
})

describe('TopicService', () => {
  let topics: GrpcStub
  const topicOverrides = async (name: string) => {
    await waitForMetadata()
    const settings = await kafka.admin.describeTopicConfigs(name)
    const overrides = settings.filter(({ source }) => source === 'topic')
    return Object.fromEntries(overrides.map(({ name: key, value }) => [key, value]))
  }
  beforeAll(() => {
    topics = clientOf('TopicService', 2)
  })

  it('creates a topic, with a dry run', async () => {
    const request = { name: 'created', partitions: 2, configs: { 'retention.ms': '1000' } }
    const size = { partitions: 2, replicationFactor: 3 }
    expect(await topics.call('CreateTopic', { ...request, validateOnly: true })).toEqual(size)
    expect(await topics.call('CreateTopic', request)).toEqual(size)
    expect(await topicOverrides('created')).toEqual({ 'retention.ms': '1000' })
    const duplicate = topics.call('CreateTopic', { ...request, validateOnly: true })
    await expect(duplicate).rejects.toMatchObject({ code: status.ALREADY_EXISTS })
  })

  it('applies the update mask atomically', async () => {
    const update = (request: object) => topics.call('UpdateTopic', { name: 'created', ...request })
    const configs = { 'cleanup.policy': 'compact', 'segment.bytes': '1048576' }
    await update({ partitions: 3, configs, validateOnly: true })
    expect(await topicOverrides('created')).toEqual({ 'retention.ms': '1000' })
    await expect(update({ partitions: 1, configs })).rejects.toMatchObject({
      code: status.INVALID_ARGUMENT,
      details: expect.stringContaining('the new count must be greater'),
    })
    expect(await topicOverrides('created')).toEqual({ 'retention.ms': '1000' })
    await update({ partitions: 3, configs })
    expect(await topicOverrides('created')).toEqual({ 'retention.ms': '1000', ...configs })
    expect((await kafka.admin.describeTopic('created')).partitions).toHaveLength(3)
    await update({ updateMask: { paths: ['configs.retention.ms'] } })
    expect(await topicOverrides('created')).toEqual(configs)
    const replacement = { 'retention.ms': '2000' }
    await update({ configs: replacement, updateMask: { paths: ['configs'] } })
    expect(await topicOverrides('created')).toEqual(replacement)
  })

  it('keeps a protection that a replacement of the configs omits', async () => {
    const name = 'guarded'
    await topics.call('CreateTopic', { name, configs: { 'naru.protected': 'true' } })
    await topics.call('UpdateTopic', { name, updateMask: { paths: ['configs'] } })
    const rejection = { details: expect.stringContaining('Topic guarded is protected') }
    for (const validateOnly of [true, false])
      await expect(topics.call('DeleteTopic', { name, validateOnly })).rejects.toMatchObject(
        rejection,
      )
    await topics.call('UpdateTopic', { name, configs: { 'naru.protected': 'false' } })
    await topics.call('DeleteTopic', { name })
  })

  it('deletes the jobs of a queue only with force', async () => {
    const name = 'jobs'
    await kafka.admin.createTopic(name, { partitions: 1 })
    await kafka.admin.configs.alter({ kind: 'group', name }, { 'naru.share.defaults': 'queue' })
    await kafka.admin.queues.seek(name, { to: 'earliest', topics: [{ topic: name }] })
    await using producer = kafka.producer()
    await producer.send({ topic: name, value: 'job' })
    const request = { name, partitions: [{ partition: 0, beforeOffset: -1 }] }
    await expect(topics.call('TrimTopic', request)).rejects.toMatchObject({
      details: expect.stringContaining('has unfinished jobs'),
    })
    expect(await topics.call('TrimTopic', { ...request, force: true })).toMatchObject({
      partitions: [{ logStartOffset: '1' }],
    })
    await kafka.admin.queues.delete(name)
    await kafka.admin.deleteTopic(name)
  })

  it('deletes the oldest records, then the topic', async () => {
    const request = { name: 'orders', partitions: [{ partition: 0, beforeOffset: 2 }] }
    const trimmed = { partitions: [{ partition: 0, logStartOffset: '2' }] }
    expect(await topics.call('TrimTopic', { ...request, validateOnly: true })).toEqual(trimmed)
    expect((await kafka.offsets('orders', 'earliest')).get(0)).toBe(0n)
    expect(await topics.call('TrimTopic', request)).toEqual(trimmed)
    await topics.call('DeleteTopic', { name: 'created', validateOnly: true })
    await topics.call('DeleteTopic', { name: 'created' })
    await waitForMetadata()
    expect(await kafka.admin.findTopic('created')).toBeUndefined()
  })

  it('rejects invalid requests', async () => {
    const masked = (path: string) => ({ name: 'orders', updateMask: { paths: [path] } })
    const trimmed = (partition: number, beforeOffset: number) => {
      return { name: 'orders', partitions: [{ partition, beforeOffset }] }
    }
    const cases = [
      ['CreateTopic', {}, invalid('name')],
      ['CreateTopic', { name: 'new', partitions: -1 }, invalid('partitions')],
      ['CreateTopic', { name: 'new', replicationFactor: 65_536 }, invalid('replication_factor')],
      ['CreateTopic', { name: 'new', replicationFactor: 4 }, rejected],
      ['UpdateTopic', { name: 'orders' }, invalid('update_mask')],
      ['UpdateTopic', masked('replicas'), invalid('update_mask')],
      ['UpdateTopic', masked('configs.retention'), invalid('update_mask')],
      ['UpdateTopic', { name: 'order', partitions: 9 }, notFound],
      ['DeleteTopic', { name: 'order' }, notFound],
      ['DeleteTopic', { name: 'order', validateOnly: true }, notFound],
      ['TrimTopic', { name: 'orders' }, invalid('partitions')],
      ['TrimTopic', trimmed(0, -2), invalid('partitions.before_offset')],
      ['TrimTopic', trimmed(0, 99), { code: status.OUT_OF_RANGE }],
      ['TrimTopic', { ...trimmed(0, 99), validateOnly: true }, { code: status.OUT_OF_RANGE }],
      ['TrimTopic', trimmed(9, 0), notFound],
    ] as const
    for (const [method, request, expected] of cases) {
      await expect(topics.call(method, request), method).rejects.toMatchObject(expected)
    }
  })
})

describe('ConfigService', () => {
  let configs: GrpcStub
  const describeOne = async (request: object, key: string) => {
    const { entries } = await configs.call('DescribeConfigs', { keys: [key], ...request })
    return (entries as Record<string, unknown>[])[0]
  }
  beforeAll(() => {
    configs = clientOf('ConfigService')
  })

  it('sets and resets topic configs', async () => {
    const topic = { scope: 'CONFIG_SCOPE_TOPIC', name: 'orders' }
    const key = 'retention.ms'
    const before = await describeOne(topic, key)
    expect(before).toMatchObject({ key, source: 'CONFIG_SOURCE_DEFAULT', isReadOnly: false })
    expect(before?.['documentation']).not.toBe('')
    const request = { ...topic, configs: { [key]: '5000' } }
    await configs.call('UpdateConfigs', { ...request, validateOnly: true })
    expect(await describeOne(topic, key)).toEqual(before)
    await configs.call('UpdateConfigs', request)
    const changed = { value: '5000', source: 'CONFIG_SOURCE_TOPIC' }
    expect(await describeOne(topic, key)).toEqual({ ...before, ...changed })
    await configs.call('UpdateConfigs', { ...topic, updateMask: { paths: [key] } })
    expect(await describeOne(topic, key)).toEqual(before)
  })

  it('routes broker config requests to the target broker', async () => {
    const broker = { scope: 'CONFIG_SCOPE_BROKER', name: '3' }
    const read = { key: 'node.id', value: '3', source: 'CONFIG_SOURCE_STATIC_BROKER' }
    expect(await describeOne(broker, 'node.id')).toMatchObject({ ...read, isReadOnly: true })
    const key = 'follower.replication.throttled.rate'
    await configs.call('UpdateConfigs', { ...broker, configs: { [key]: '1000000' } })
    await waitForMetadata()
    const set = { value: '1000000', source: 'CONFIG_SOURCE_BROKER' }
    expect(await describeOne(broker, key)).toMatchObject(set)
    const all = { scope: 'CONFIG_SCOPE_BROKER' }
    expect(await describeOne(all, key)).toBeUndefined()
  })

  it("reports a broker's configs alike from that broker and from another", async () => {
    const broker = { scope: 'CONFIG_SCOPE_BROKER', name: '3' }
    const local = clientOf('ConfigService', 2)
    const key = 'leader.replication.throttled.rate'
    await local.call('UpdateConfigs', { ...broker, configs: { [key]: '2000000' } })
    expect(await describeOne(broker, key)).toMatchObject({ value: '2000000' })
    const forwarded = await configs.call('DescribeConfigs', broker)
    expect(await local.call('DescribeConfigs', broker)).toEqual(forwarded)
  })

  it('rejects invalid requests', async () => {
    const topic = { scope: 'CONFIG_SCOPE_TOPIC', name: 'orders' }
    const broker = { scope: 'CONFIG_SCOPE_BROKER' }
    const cases = [
      ['DescribeConfigs', { name: 'orders' }, invalid('scope')],
      ['DescribeConfigs', { name: 'orders', scope: 9 }, invalid('scope')],
      ['DescribeConfigs', { ...broker, name: 'first' }, invalid('name')],
      ['DescribeConfigs', { ...broker, name: '9' }, notFound],
      ['DescribeConfigs', { ...topic, name: 'order' }, notFound],
      ['UpdateConfigs', topic, invalid('update_mask')],
      ['UpdateConfigs', { ...topic, updateMask: { paths: ['retention'] } }, invalid('update_mask')],
      ['UpdateConfigs', { ...topic, configs: { 'retention.ms': 'long' } }, rejected],
      ['UpdateConfigs', { ...broker, configs: { 'node.id': '4' } }, rejected],
    ] as const
    for (const [method, request, expected] of cases) {
      await expect(configs.call(method, request), method).rejects.toMatchObject(expected)
    }
  })
})

describe('reassignments and elections', () => {
  let operations: GrpcStub
  let partitions: GrpcStub
  beforeAll(async () => {
    operations = clientOf('OperationService', 1)
    partitions = clientOf('PartitionService')
    await kafka.admin.createTopic('moving', { partitions: 1, replicas: 1 })
    await waitForMetadata()
  })
  afterAll(() => kafka.admin.deleteTopic('moving'))

  it('reassigns a partition and streams the operation to completion', async () => {
    const { topic } = await clientOf('MetadataService').call('GetTopic', { name: 'moving' })
    const [{ replicaIds }] = Object(topic).partitions
    const from = replicaIds[0] as number
    const to = (from % 3) + 1
    const request = { topic: 'moving', partition: 0, replicaIds: [to] }
    const dryRun = await partitions.call('MovePartition', { ...request, validateOnly: true })
    expect(dryRun).toEqual({ operation: null })
    expect((await operations.call('ListOperations'))['operations']).toEqual([])
    const { operation } = await partitions.call('MovePartition', request)
    const name = 'moves/moving/0'
    expect(operation).toMatchObject({ name })
    await waitForMetadata()
    const received = []
    for await (const message of operations.watch('WatchOperation', { name })) received.push(message)
    const done = { name, isDone: true, replicaIds: [to], addingIds: [], removingIds: [] }
    expect(received.at(-1)).toEqual({ operation: done })
    expect(await operations.call('GetOperation', { name })).toEqual({ operation: done })
    const cancelled = operations.call('CancelOperation', { name })
    await expect(cancelled).rejects.toMatchObject({ code: status.FAILED_PRECONDITION })
  })

  it('lists and cancels an ongoing reassignment', async () => {
    await waitForMetadata()
    const { partitions: current } = await kafka.admin.describeTopic('moving')
    const sourceId = current[0]?.replicas[0] as number
    const controller = await cluster.controller()
    const target = cluster.brokers.find(
      ({ id }) => id !== sourceId && id !== controller.id,
    ) as ClusterBroker
    await target.pause()
    try {
      const to = { topic: 'moving', partition: 0, replicaIds: [target.id] }
      const sourcePartitions = clientOf('PartitionService', sourceId - 1)
      await sourcePartitions.call('MovePartition', to)
      const sourceOperations = clientOf('OperationService', sourceId - 1)
      const ongoing = { name: 'moves/moving/0', isDone: false, replicaIds: [sourceId] }
      const listed = await sourceOperations.call('ListOperations')
      expect(listed['operations']).toMatchObject([{ ...ongoing, addingIds: [target.id] }])
      await sourceOperations.call('CancelOperation', { name: 'moves/moving/0' })
      expect((await sourceOperations.call('ListOperations'))['operations']).toEqual([])
    } finally {
      await target.resume()
    }
  })

  it('returns no outcomes when no election is needed', async () => {
    const elected = await partitions.call('ElectLeaders', { topic: 'moving' })
    expect(elected).toEqual({ outcomes: [] })
    const unclean = { kind: 'ELECTION_TYPE_UNCLEAN', topic: 'moving', partitions: [0] }
    expect(await partitions.call('ElectLeaders', unclean)).toEqual({ outcomes: [] })
  })

  it('rejects invalid requests', async () => {
    const cases = [
      [partitions, 'ElectLeaders', { kind: 7, topic: 'moving' }, invalid('kind')],
      [partitions, 'ElectLeaders', { partitions: [1] }, invalid('topic')],
      [partitions, 'ElectLeaders', { topic: 'moving', partitions: [1] }, notFound],
      [partitions, 'MovePartition', { topic: 'moving' }, invalid('replica_ids')],
      [partitions, 'MovePartition', { topic: 'moving', replicaIds: [9] }, rejected],
      [
        partitions,
        'MovePartition',
        { topic: 'moving', replicaIds: [9], validateOnly: true },
        rejected,
      ],
      [operations, 'GetOperation', { name: 'moving' }, invalid('name')],
      [operations, 'GetOperation', { name: 'moves/moving/1' }, notFound],
      [operations, 'CancelOperation', { name: 'moves/none/0' }, notFound],
    ] as const
    for (const [client, method, request, expected] of cases) {
      await expect(client.call(method, request), method).rejects.toMatchObject(expected)
    }
    const watching = operations.watch('WatchOperation', { name: 'moves/none/0' }).next()
    await expect(watching).rejects.toMatchObject(notFound)
  })
})

describe('BrokerService', () => {
  let brokers: GrpcStub
  beforeAll(() => {
    brokers = clientOf('BrokerService')
  })

  it('describes brokers and their log directories', async () => {
    const { brokers: listed } = await brokers.call('ListBrokers')
    expect(listed).toMatchObject([{ nodeId: 1 }, { nodeId: 2 }, { nodeId: 3, rack: 'rack-3' }])
    const { broker, logDirectories } = await brokers.call('GetBroker', { nodeId: 3 })
    expect(broker).toEqual((listed as object[])[2])
    const path = cluster.broker(3).dataDirectory
    expect(logDirectories).toMatchObject([{ path, failure: '', totalBytes: expect.any(String) }])
    const local = await clientOf('BrokerService', 2).call('GetBroker', { nodeId: 3 })
    const { sizeBytes, totalBytes } = Object(logDirectories)[0]
    expect(local['logDirectories']).toMatchObject([{ path, failure: '', sizeBytes, totalBytes }])
  })

  it('checks whether a broker is safe to stop and unregisters a dead broker', async () => {
    const victim = cluster.broker(3)
    const checkSafeToStop = async (nodeId: number) => brokers.call('CheckSafeToStop', { nodeId })
    await eventually('broker 3 is safe to stop', async () =>
      (await checkSafeToStop(3))['isSafe'] === true ? true : undefined,
    )
    await victim.kill()
    await eventually('broker 2 is not safe to stop', async () => {
      const { isSafe, reasons } = await checkSafeToStop(2)
      return isSafe === false && (reasons as string[])[0]?.includes('quorum') ? true : undefined
    })
    await eventually('broker 3 is fenced', async () => {
      const { brokers: listed } = await brokers.call('ListBrokers')
      return Object(listed)[2].isFenced || undefined
    })
    const { logDirectories } = await brokers.call('GetBroker', { nodeId: 3 })
    expect(logDirectories).toEqual([])
    await brokers.call('UnregisterBroker', { nodeId: 3, validateOnly: true })
    await brokers.call('UnregisterBroker', { nodeId: 3 })
    for (const method of ['GetBroker', 'CheckSafeToStop', 'UnregisterBroker']) {
      await expect(brokers.call(method, { nodeId: 3 }), method).rejects.toMatchObject(notFound)
      const invalidCall = brokers.call(method, { nodeId: -1 })
      await expect(invalidCall, method).rejects.toMatchObject(invalid('node_id'))
    }
  })
})

describe('the admin client', () => {
  it('completes thousands of concurrent calls', async () => {
    const calls = Array.from({ length: 2000 }, (_, index) =>
      kafka.admin.partitions.explain({ topic: 'orders', partition: index % 3 }),
    )
    const failures = (await Promise.allSettled(calls)).filter(({ status }) => status === 'rejected')
    expect(failures).toEqual([])
  })

  it('returns no partial progress if it is closed during the calls', async () => {
    await using client = await connect(cluster.bootstrap)
    const partitionCount = async () =>
      (await client.admin.partitions.progress()).filter(({ topic }) => topic === 'orders').length
    await eventually('all leaders', async () => (await partitionCount()) === 3 || undefined)
    const calls = Array.from({ length: 300 }, () => partitionCount().catch(({ code }) => code))
    await Promise.race(calls)
    await client.close()
    expect([3, 'NARU_CLOSED']).toEqual(expect.arrayContaining(await Promise.all(calls)))
  })
})
