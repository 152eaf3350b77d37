// Restores of a whole cluster from its bucket.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { type Client, connect, serdes } from '@naru/client'
import {
  adminOptions,
  createTemporaryDirectory,
  launchTemporaryCluster,
  type TemporaryCluster,
} from '@naru/launcher'
import { expect, it } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { executable, naru } from '../support/naru.ts'

const timeoutMs = 400_000
const tiered = { 'remote.storage.enable': 'true' }
const createTime = { 'message.timestamp.type': 'CreateTime' }
const acl = {
  resourceType: 'TOPIC',
  resourceName: 'orders',
  patternType: 'LITERAL',
  principal: 'User:ada',
  host: '*',
  operation: 'READ',
  permission: 'ALLOW',
} as const

async function read(client: Client, topic: string): Promise<string[]> {
  const options = { from: 'earliest', untilEnd: true, valueDeserializer: serdes.string } as const
  // The default would hide an aborted record that a restore has kept.
  const records = await Array.fromAsync(
    client.consume(topic, { ...options, isolationLevel: 'read_uncommitted' }),
  )
  return records.map(({ offset, value }) => `${offset}:${value}`)
}

async function connectAsAdmin(
  { bootstrap, security }: TemporaryCluster,
  retryTimeoutMs = 60_000,
): Promise<Client> {
  return connect(bootstrap, { ...(await adminOptions(security)), retryTimeoutMs })
}

function run({ bootstrap, security }: TemporaryCluster, ...args: string[]) {
  const target = ['-b', bootstrap, '--command-config', security?.commandConfig as string]
  return naru([...args, ...target], { timeoutMs })
}

const restore = (cluster: TemporaryCluster, ...flags: string[]) =>
  run(cluster, 'cluster', 'restore', ...flags)

const logged = ({ brokers }: TemporaryCluster, text: string) =>
  eventually(
    text,
    () => readFileSync(brokers[0]?.logFile as string, 'utf8').includes(text) || undefined,
  )

it('naru demo restore finds every uploaded record, the schema and the position', {
  timeout: timeoutMs,
}, async () => {
  const { code, stdout, stderr } = await naru(['demo', 'restore'], { timeoutMs })
  expect(code, stdout + stderr).toBe(0)
  expect(stdout).toMatch(/6\d{3} records, the schema and the group's position are intact/)
})

it('a restore brings back settings and committed data, and fences the old cluster', {
  timeout: timeoutMs,
}, async () => {
  await using bucket = await createTemporaryDirectory('naru-bucket-')
  await using drillBucket = await createTemporaryDirectory('naru-drill-')
  const [url, drillUrl] = [`${pathToFileURL(bucket.path)}`, `${pathToFileURL(drillBucket.path)}`]
  const launch = (...settings: string[]) =>
    launchTemporaryCluster({
      executable,
      brokers: 1,
      isSecure: true,
      settingsOf: () => [
        'remote.log.storage.system.enable=true',
        `naru.remote.storage.url=${url}`,
        'naru.remote.upload.interval.ms=200',
        'naru.remote.storage.sweep.interval.ms=1000',
        'remote.log.manager.task.interval.ms=100',
        'offsets.topic.num.partitions=1',
        'share.coordinator.state.topic.num.partitions=1',
        'transaction.state.log.num.partitions=1',
        'log.retention.check.interval.ms=3600000',
        ...settings,
      ],
    })
  await using oldCluster = await launch(
    'log.retention.ms=-1',
    'log.message.timestamp.type=LogAppendTime',
  )
  await logged(oldCluster, 'remote-storage-ready')
  await using newCluster = await launch()
  await using before = await connectAsAdmin(oldCluster)
  await using after = await connectAsAdmin(newCluster)

  await before.admin.users.setPassword('ada', 'secret')
  await before.admin.acls.create([acl])
  await before.admin.quotas.alter({ user: 'ada' }, { consumer_byte_rate: 1_000_000 })
  await before.admin.configs.alter({ kind: 'broker', name: '' }, { 'message.max.bytes': '50000' })
  await before.admin.createTopic('orders', { partitions: 1, configs: { ...tiered, ...createTime } })
  await before.admin.createTopic('plain', {
    partitions: 2,
    configs: { 'retention.ms': '7000000', ...createTime },
  })
  const compacted = { 'cleanup.policy': 'compact' }
  await before.admin.createTopic('prices', {
    partitions: 1,
    configs: { ...compacted, 'naru.protected': 'true' },
  })
  await before.admin.createTopic('unused', { partitions: 1, configs: compacted })
  await before.admin.createTopic('audit', {
    partitions: 1,
    configs: { ...tiered, ...createTime, 'retention.ms': '60000' },
  })
  const producer = before.producer()
  await producer.send({ topic: 'audit', value: 'expired', timestamp: 1n })
  const send = (topic: string, value: string) =>
    producer.send({ topic, partition: 0, key: value, value })
  for (const value of ['a', 'b']) await send('orders', value)
  await send('plain', 'a')
  const transactional = before.producer({ transactionalId: 'pricing' })
  const sendPrice = (value: string, fails: boolean) =>
    transactional.transaction(async (transaction) => {
      await transaction.send({ topic: 'prices', key: value, value })
      if (fails) throw new Error('abort')
    })
  await expect(sendPrice('aborted', true)).rejects.toThrow('abort')
  await sendPrice('committed', false)
  const hasEnds = (ends: Record<string, bigint>) =>
    eventually(`the bucket has ${Object.keys(ends)}`, async () => {
      const { partitions } = await after.admin.cluster.restore({ validateOnly: true })
      const has = ([name, end]: [string, bigint]) =>
        partitions.some(({ topic, endOffset }) => topic === name && endOffset >= end)
      const isComplete = !partitions.some(({ isMissing }) => isMissing)
      return (isComplete && Object.entries(ends).every(has)) || undefined
    })
  await eventually('a backup', () => existsSync(join(bucket.path, 'backups/metadata')) || undefined)
  await hasEnds({ orders: 2n, prices: 4n, audit: 1n, unused: 0n })

  const paused = { ...compacted, 'remote.log.copy.disable': 'true' }
  await before.admin.createTopic('paused', { partitions: 1, configs: paused })

  // The group is ahead of the uploads.
  await before.admin.alterTopicConfigs('orders', { 'naru.remote.upload.interval.ms': '3600000' })
  await send('orders', 'lost')
  const position = { partition: 0, leaderEpoch: 0, metadata: '' }
  await before.admin.groups.commit('billing', [
    { ...position, topic: 'orders', offset: 3n },
    { ...position, topic: 'plain', offset: 1n },
  ])
  await before.admin.queues.setOffsets('jobs', [{ topic: 'orders', partition: 0, offset: 3n }])
  const endOf = async (name: string) => {
    const bounds = await before.admin.offsets(await before.admin.describeTopic(name))
    return [...bounds.values()].reduce((highest, { end }) => (end > highest ? end : highest), 0n)
  }
  await hasEnds({
    __consumer_offsets: await endOf('__consumer_offsets'),
    __share_group_state: await endOf('__share_group_state'),
  })

  // A drill restores a copy, and the cluster keeps its store.
  const marker = readFileSync(join(bucket.path, 'cluster'), 'utf8')
  const copy = (to: string) => naru(['storage', 'copy', url, to, 'orders', 'prices'], { timeoutMs })
  expect((await copy(`${url}/x/../drill`)).stderr).toContain('must not overlap the source')
  const copied = await copy(drillUrl)
  expect(copied.stdout, copied.stderr).toContain('copied 4 topics')

  // Single topics return from that copy.
  const restoreTopic = (name: string, as: string) =>
    run(oldCluster, 'topic', 'restore', name, '--from', drillUrl, '--as', as)
  expect((await restoreTopic('orders', 'plain')).stderr).toContain('already exists')
  for (const name of ['orders', 'prices']) {
    const restored = await restoreTopic(name, `${name}-old`)
    expect(restored.stdout, restored.stderr).toContain(`restored ${name}-old`)
  }
  const expiring = await run(oldCluster, 'topic', 'restore', 'audit', '--from', url, '--as', 'old')
  expect(expiring.stderr).toContain('retention would delete restored records of old')
  expect(await before.admin.findTopic('old')).toBeUndefined()
  await send('orders-old', 'c')
  expect(await read(before, 'orders-old')).toEqual(['0:a', '1:b', '3:c'])
  expect(await read(before, 'prices-old')).toEqual(['2:committed'])
  expect(await before.admin.describeTopicConfigs('prices-old')).toContainEqual(
    expect.objectContaining({ name: 'cleanup.policy', value: 'compact' }),
  )
  await expect(before.admin.deleteTopic('prices-old')).rejects.toThrow('is protected')
  await before.admin.alterTopicConfigs('prices-old', { 'naru.protected': 'false' })
  for (const name of ['orders-old', 'prices-old']) await before.admin.deleteTopic(name)

  // A deleted topic is listed and erased under the ACLs of its name.
  const sasl = { mechanism: 'SCRAM-SHA-512', username: 'ada', password: 'secret' } as const
  await using oldAda = await connect(oldCluster.bootstrap, {
    ...(await adminOptions(oldCluster.security)),
    sasl,
  })
  // The client finds the gRPC ports in the brokers' configs.
  const discovery = {
    ...acl,
    resourceType: 'CLUSTER',
    resourceName: 'kafka-cluster',
    operation: 'DESCRIBE_CONFIGS',
  } as const
  await before.admin.acls.create([discovery])
  const { storage } = oldAda.admin
  expect((await storage.listDeleted('orders')).topics).toEqual([])
  await expect(storage.listDeleted()).rejects.toThrow('CLUSTER_AUTHORIZATION_FAILED')
  await expect(storage.listDeleted('orders-old')).rejects.toThrow('TOPIC_AUTHORIZATION_FAILED')
  await expect(storage.erase('orders', 'any')).rejects.toThrow('TOPIC_AUTHORIZATION_FAILED')
  {
    await using drillCluster = await launch(`naru.remote.storage.url=${drillUrl}`)
    await using drill = await connectAsAdmin(drillCluster)
    await drill.admin.cluster.restore()
    expect(await read(drill, 'orders')).toEqual(['0:a', '1:b'])
    expect(await read(drill, 'prices')).toEqual(['2:committed'])
    expect(await drill.admin.groups.offsets('billing')).toMatchObject([{ offset: 2n }])
  }
  expect(readFileSync(join(bucket.path, 'cluster'), 'utf8')).toBe(marker)
  expect(await read(before, 'orders')).toEqual(['0:a', '1:b', '2:lost'])

  expect((await restore(oldCluster, '--yes')).stderr).toMatch(
    /^\S+ Cannot restore the cluster: The cluster needs no restore: .* no other cluster/m,
  )
  await after.admin.createTopic('stray', { partitions: 1 })
  expect((await restore(newCluster, '--yes')).stderr).toContain(
    'must be empty, but has topic stray',
  )
  await after.admin.deleteTopic('stray')
  expect((await restore(newCluster, '--yes')).stderr).toContain('delete restored records of audit')
  const { code, stdout, stderr } = await restore(newCluster, '--yes', '--allow-expired')
  expect(code, stderr).toBe(0)
  expect(stdout).toMatch(/^orders +0 +remote-log +1 +0 +2 /m)
  expect(stdout).toContain('not tiered, and therefore empty: plain')
  expect(stdout).toContain('because remote.log.copy.disable was set: paused')
  expect(stdout).toMatch(/^audit +0 +remote-log +1 +0 +1 +1 /m)
  expect(stdout).toMatch(/unless you raise the retention: audit$/m)
  expect(stdout).not.toContain('missing from the store')
  // Neither the retention, which topics keep, nor the cluster-wide config, which is restored.
  expect(stdout).toMatch(
    /other defaults for topics: message.timestamp.type=CreateTime \(was LogAppendTime\)$/m,
  )

  await using ada = await connect(newCluster.bootstrap, {
    ...(await adminOptions(newCluster.security)),
    sasl,
  })
  expect(await read(ada, 'orders')).toEqual(['0:a', '1:b'])
  await expect(read(ada, 'prices')).rejects.toThrow(/authoriz/i)
  expect(await read(after, 'prices')).toEqual(['2:committed'])
  expect(await read(after, 'audit')).toEqual(['0:expired'])
  expect(await read(after, 'plain')).toEqual([])
  expect(await after.admin.quotas.list()).toEqual(await before.admin.quotas.list())
  for (const topic of ['orders', 'plain']) {
    const valuesOf = async ({ admin }: Client) =>
      (await admin.describeTopicConfigs(topic)).map(({ name, value }) => `${name}=${value}`)
    expect(await valuesOf(after)).toEqual(await valuesOf(before))
  }
  const offsets = await after.admin.groups.offsets('billing')
  expect(Object.fromEntries(offsets.map(({ topic, offset }) => [topic, offset]))).toEqual({
    orders: 2n,
    plain: 0n,
  })
  expect(await after.admin.groups.lag('jobs')).toMatchObject([{ topic: 'orders', committed: 2n }])

  // The old cluster is held, so it can neither upload nor delete.
  await before.admin.alterTopicConfigs('orders', { 'naru.remote.upload.interval.ms': '200' })
  await logged(oldCluster, 'store-ahead')
  await using impatient = await connectAsAdmin(oldCluster, 500)
  await expect(impatient.producer().send({ topic: 'orders', value: 'fenced' })).rejects.toThrow()
  await expect(impatient.admin.deleteTopic('orders')).rejects.toThrow('naru cluster restore')
  await after.admin.alterTopicConfigs('orders', { 'naru.remote.upload.interval.ms': '200' })
  await after.producer().send({ topic: 'orders', value: 'new' })
  expect(await read(after, 'orders')).toEqual(['0:a', '1:b', '2:new'])
  expect((await restore(newCluster, '--dry-run')).stdout).toContain('already restored cluster')
  const rerun = await after.admin.cluster.restore()
  expect(rerun.partitions).toContainEqual(
    expect.objectContaining({ topic: 'orders', endOffset: 2n }),
  )

  // The new cluster has resumed backups, and with them deletions.
  for (const topic of ['orders', 'audit']) await after.admin.deleteTopic(topic)
  for (const topic of ['orders', 'audit'])
    expect((await after.admin.storage.listDeleted(topic)).topics, topic).toHaveLength(1)
  for (const { topic, topicId } of (await after.admin.storage.listDeleted()).topics)
    await after.admin.storage.erase(topic, topicId)
  await eventually('the remote log is deleted', () => {
    const entries = existsSync(join(bucket.path, 'logs'))
      ? readdirSync(join(bucket.path, 'logs'), { recursive: true })
      : []
    return !entries.some((name) => /manifest$|\.segment$/.test(String(name))) || undefined
  })
})
