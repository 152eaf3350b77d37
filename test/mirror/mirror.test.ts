// Mirrors between two Naru clusters. test/mirror/kafka.test.ts covers Apache Kafka.

import { cpSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { type Acl, type Client, connect } from '@naru/client'
import { batchApi } from '@naru/client/internal'
import { compressionTypes, encodeBatch } from '@naru/records'
import { type Cluster, startCluster } from '@naru/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import {
  allow,
  basicAuth,
  clientProperties,
  connectAs,
  startAclBroker,
  superUser,
} from '../support/acl-broker.ts'
import { eventually } from '../support/eventually.ts'
import {
  commitOffset,
  createMirror,
  fastCoordinators,
  joinGroup,
  logLines,
  recordsIn,
  runMirrorGuides,
  startWorker,
  storageOf,
  untilCaughtUp,
  untilCommitted,
  untilStatus,
} from '../support/mirrors.ts'
import { naru } from '../support/naru.ts'
import { unauditedRoutes } from '../support/route-audit.ts'
import { callJson, ServiceProcess } from '../support/service-process.ts'

const resources = new AsyncDisposableStack()
let sourceCluster: Cluster
let targetCluster: Cluster
let source: Client
let target: Client
let worker: ServiceProcess

beforeAll(async () => {
  const config = { ...fastCoordinators, 'log.cleaner.backoff.ms': 100 }
  const start = async () => resources.use(await startCluster({ config }))
  ;[sourceCluster, targetCluster] = await Promise.all([start(), start()])
  source = resources.use(await connect(sourceCluster.bootstrap))
  target = resources.use(await connect(targetCluster.bootstrap))
  worker = resources.use(await startWorker(targetCluster.bootstrap))
}, 120_000)
afterAll(() => resources.disposeAsync())

const numbered = (topic: string, count: number, partitions = 1) =>
  Array.from({ length: count }, (_, i) => {
    return {
      topic,
      partition: i % partitions,
      key: `k${i}`,
      value: `v${i}`,
      headers: { n: `${i}` },
    }
  })
const mirror = (name: string, topics: string[], mode = 'preserve') =>
  createMirror(worker, { name, source: sourceCluster.bootstrap, topics, mode })
const post = (path: string, body: object = {}) =>
  callJson(worker, `POST /mirrors/${path}`, { topics: [], ...body })
const untilError = (name: string, text: string) =>
  untilStatus(worker, name, ({ topics }) => topics[0]?.partitions[0]?.error?.includes(text))

async function createFilled(topic: string, count: number, configs = {}): Promise<void> {
  await source.admin.createTopic(topic, { partitions: 1, configs })
  await source.producer({ compression: 'zstd' }).sendAll(numbered(topic, count))
}

/** Resolves once a pass that began after the call has ended. The topic must be mirrored. */
async function untilSynced(topic: string): Promise<void> {
  const read = async (client: Client) =>
    (await client.admin.describeTopicConfigs(topic)).find(({ name }) => name === 'retention.ms')
  // The first change may be copied by a pass that has already begun.
  for (let pass = 0; pass < 3; pass++) {
    const value = String(Number((await read(source))?.value) + 1)
    await source.admin.alterTopicConfigs(topic, { 'retention.ms': value })
    await eventually('a pass', async () => (await read(target))?.value === value || undefined)
  }
}

/** Deletes a mirror that is finished, whose passes would slow down all later tests. */
async function discard(name: string): Promise<void> {
  expect(await callJson(worker, `DELETE /mirrors/${name}`)).toEqual({})
}

/** Resolves once no worker copies the topic. */
async function pause(name: string, topic: string): Promise<void> {
  await post(`${name}/remove`, { topics: [topic] })
  await worker.terminate('SIGTERM')
  worker = resources.use(await startWorker(targetCluster.bootstrap))
}

it("the guides run as printed, beside the target's registry and Connect", {
  timeout: 180_000,
}, async () => {
  await using services = new AsyncDisposableStack()
  const start = async (name: string, { bootstrap }: Cluster) =>
    services.use(await ServiceProcess.start(name, bootstrap))
  const [original, registry] = await Promise.all([
    start('registry', sourceCluster),
    start('registry', targetCluster),
    start('connect', targetCluster),
  ])
  const register = (at: ServiceProcess, subject: string, type: string) =>
    callJson(at, `POST /subjects/${subject}/versions`, { schema: `"${type}"` })
  await register(original, 'orders-value', 'string')
  await createFilled('connect-configs', 1)
  const from = { client: source, bootstrap: sourceCluster.bootstrap }
  await runMirrorGuides(from, targetCluster.bootstrap, worker)
  expect(await callJson(registry, 'GET /schemas/ids/1')).toMatchObject({ schema: '"string"' })
  expect(await register(registry, 'local', 'int')).toMatchObject({ id: 2 })

  await register(original, 'late', 'long')
  await mirror('s', ['connect-*', '_schemas'])
  await untilStatus(worker, 's', ({ error }) => error?.includes('Schema id 2 stands for another'))
  await post('s/remove', { topics: ['_schemas'] })
  const { warnings } = await untilStatus(worker, 's', ({ error }) => error === null)
  expect(warnings).toEqual([expect.stringContaining('Topic connect-configs is not copied')])
  await callJson(worker, 'DELETE /mirrors/s')
  await source.admin.alterTopicConfigs('_schemas', { 'naru.protected': 'false' })
  await source.admin.deleteTopic('_schemas')
})

describe('an offset-preserving mirror', { timeout: 120_000 }, () => {
  it('copies transactions, the log start, configs, new partitions and new topics', async () => {
    await createFilled('p-ledger', 10, { 'message.timestamp.type': 'LogAppendTime' })
    await using producer = source.producer({ transactionalId: 'ledger' })
    await producer.transaction((transaction) => transaction.sendAll(numbered('p-ledger', 3)))
    const aborted = await producer.beginTransaction()
    await aborted.sendAll(numbered('p-ledger', 2))
    await aborted.abort()
    await source.admin.deleteRecords('p-ledger', new Map([[0, 4n]]))
    await mirror('p', ['p-*'])
    await untilCaughtUp(worker, 'p')

    await source.admin.createPartitions('p-ledger', 2)
    await source.admin.alterTopicConfigs('p-ledger', { 'retention.ms': '-1' })
    await source.admin.describeTopic('p-ledger')
    await source.producer().sendAll(numbered('p-ledger', 4, 2))
    await createFilled('p-later', 1)
    await untilStatus(worker, 'p', ({ lag, topics }) => lag === 0 && topics[1]?.partitions[1])
    await eventually('the config and the log start are copied', async () => {
      const configs = await target.admin.describeTopicConfigs('p-ledger')
      const isCopied = configs.some(({ name, value }) => name === 'retention.ms' && value === '-1')
      return (isCopied && (await target.offsets('p-ledger', 'earliest')).get(0) === 4n) || undefined
    })
    for (const isolation of ['read_committed', 'read_uncommitted'] as const) {
      const originals = await recordsIn(source, 'p-ledger', isolation)
      expect(await recordsIn(target, 'p-ledger', isolation)).toEqual(originals)
    }
    const counts = [1, 11, 2].map((records) => ({ records, error: null }))
    expect(await post('p/verify')).toMatchObject(counts)
  })

  it('rejects writes over Kafka and gRPC, and lets their transactions abort', async () => {
    const record = { topic: 'p-later', value: 'local' }
    await using grpc = await connect(targetCluster.broker(1).grpc, { protocol: 'grpc' })
    for (const client of [target, grpc])
      await expect(client.producer().send(record)).rejects.toThrow('read-only mirror')
    for (const maxTransactionVersion of [1, 2] as const) {
      await using producer = target.producer({ transactionalId: 'local', maxTransactionVersion })
      await expect(producer.transaction((t) => t.send(record))).rejects.toThrow('read-only mirror')
    }
    await target.admin.transactions.fenceProducers(['local'])
    expect(await target.offsets('p-later', 'latest')).toEqual(new Map([[0, 1n]]))
  })

  it("copies group offsets and rewinds, but not beyond the log or over the target's", async () => {
    const copies = async (group: string, offset: bigint, expected = offset) => {
      await commitOffset(source, group, 'p-ledger', offset)
      return untilCommitted(target, group, 'p-ledger', expected)
    }
    expect(await copies('moved', 8n)).toMatchObject({ metadata: 'kept' })
    await commitOffset(target, 'moved', 'p-ledger', 9n)
    await copies('staying', 999n, (await target.offsets('p-ledger', 'latest')).get(0))
    await copies('staying', 6n)
    expect(await target.admin.groups.offsets('moved')).toMatchObject([{ offset: 9n }])
  })

  it('copies the offsets of a Streams application', async () => {
    await (await joinGroup(source, 'app', 'naru-streams'))[Symbol.asyncDispose]()
    await commitOffset(source, 'app', 'p-ledger', 5n)
    await untilCommitted(target, 'app', 'p-ledger', 5n)
  })

  it('promotes a topic with an open transaction only if forced', async () => {
    await using producer = source.producer({ transactionalId: 'ledger' })
    await (await producer.beginTransaction()).send({ topic: 'p-later', value: 'open' })
    await untilCaughtUp(worker, 'p')
    const topics = ['p-later']
    expect((await post('p/promote', { topics })).message).toContain('has an open transaction')
    expect((await callJson(worker, 'DELETE /mirrors/p')).message).toContain('would stay read-only')
    expect(await post('p/promote', { topics, force: true })).toMatchObject({
      topics: [{ topic: 'p-later' }],
    })
    await target.producer().send({ topic: 'p-later', value: 'local' })
    expect(await recordsIn(target, 'p-later')).toMatchObject([{ value: 'v0' }, { value: 'local' }])
  })

  it('aborts a transaction whose records and marker the source has compacted away', async () => {
    const topic = 'compacted'
    await createFilled(topic, 5, { 'cleanup.policy': 'compact' })
    await using producer = source.producer({ transactionalId: topic })
    const aborted = await producer.beginTransaction()
    await aborted.send({ topic, key: 'a', value: 'aborted' })
    await mirror(topic, [topic])
    await untilCaughtUp(worker, topic)
    await pause(topic, topic)
    await aborted.abort()
    await producer.transaction((t) => t.send({ topic, key: 'b', value: 'committed' }))
    const eager = { 'max.compaction.lag.ms': '1', 'delete.retention.ms': '0' }
    await source.admin.alterTopicConfigs(topic, eager)
    const filler = source.producer({ lingerMs: 200 })
    await eventually('the abort marker is removed', async () => {
      await filler.send({ topic, key: 'filler', value: '' })
      const { batches } = await source[batchApi].logs.fetchBatches(
        { topic, partition: 0, offset: 5n },
        { isolationLevel: 'read_uncommitted' },
      )
      return batches.readBigInt64BE(0) === 7n || undefined
    })
    await source.admin.alterTopicConfigs(topic, { 'max.compaction.lag.ms': undefined })
    await post(`${topic}/add`, { topics: [topic] })
    await untilCaughtUp(worker, topic)
    const values = (await recordsIn(target, topic)).map(({ value }) => value)
    expect(values.filter(Boolean)).toEqual(['v0', 'v1', 'v2', 'v3', 'v4', 'committed'])
    expect(await post(`${topic}/verify`)).toMatchObject([{ error: null }])
  })

  it('reports the tombstones that it has lagged past, as does a prefixed one, until it copies again', async () => {
    const topic = 'tombstones'
    const copies = { [topic]: topic, tp: `tp.${topic}` }
    await createFilled(topic, 3, { 'cleanup.policy': 'compact' })
    await mirror(topic, [topic])
    await mirror('tp', [topic], 'prefixed')
    for (const name of Object.keys(copies)) await untilCaughtUp(worker, name)
    await post('tp/remove', { topics: [topic] })
    await pause(topic, topic)
    const filler = source.producer({ lingerMs: 200 })
    await filler.send({ topic, key: 'k1', value: null })
    const eager = { 'max.compaction.lag.ms': '1', 'delete.retention.ms': '0' }
    await source.admin.alterTopicConfigs(topic, eager)
    const hasKey = async (client: Client, name: string) =>
      (await recordsIn(client, name)).some(({ key }) => key === 'k1')
    await eventually('the tombstone is removed', async () => {
      await filler.send({ topic, key: 'filler', value: '' })
      return !(await hasKey(source, topic)) || undefined
    })
    await source.admin.alterTopicConfigs(topic, { 'max.compaction.lag.ms': undefined })
    const error = 'The copy has 1 key that the source has deleted, the first at target offset 1'
    for (const [name, copy] of Object.entries(copies)) {
      expect((await post(`${name}/add`, { topics: [topic] })).message).toBeUndefined()
      await untilError(name, error)
      expect((await post(`${name}/verify`))[0].error).toContain(`naru topic delete ${copy} `)
      await target.admin.deleteTopic(copy)
      await untilStatus(worker, name, ({ lag, topics }) => lag === 0 && topics[0]?.error === null)
      expect(await post(`${name}/verify`)).toMatchObject([{ error: null }])
      expect(await hasKey(target, copy)).toBe(false)
    }
    await discard('tp')
  })
})

describe('a promotion', { timeout: 120_000 }, () => {
  const rejectionOf = async (body: object) => (await post('m/promote', body)).message

  it('fails, as does verify, if a selected topic has no copy', async () => {
    await target.admin.createTopic('m-taken', { partitions: 1 })
    for (const topic of ['m-busy', 'm-deleted', 'm-ended', 'm-taken']) await createFilled(topic, 2)
    await mirror('m', ['m-*'])
    await untilStatus(worker, 'm', ({ topics }) => topics.filter((t) => t.lag === 0).length === 3)
    await untilStatus(worker, 'm', ({ topics }) => topics[3]?.error)
    const reason = expect.stringContaining('m-taken already exists on the target')
    expect(await rejectionOf({})).toEqual(reason)
    const uncopied = { topic: 'm-taken', partition: null, records: 0, error: reason }
    expect(await post('m/verify')).toContainEqual(uncopied)
    const metrics = await (await fetch(`${worker.url}/metrics`)).text()
    expect(metrics).toContain('naru_mirror_sync_errors{mirror="m"} 1')
  })

  it('rejects an unknown field, which may be a misspelled dryRun', async () => {
    expect(await post('m/promote', { dryrun: true })).toMatchObject({ error_code: 422 })
  })

  it('fails if members on the target prevent copying the offsets of a group', async () => {
    await using _member = await joinGroup(target, 'busy')
    await commitOffset(source, 'busy', 'm-busy', 1n)
    expect(await rejectionOf({ topics: ['m-busy'] })).toContain('Group busy has members')
  })

  it("gives each group the source's offsets after a trial run, or fails and names it", async () => {
    const topic = 'tried'
    await source.admin.createTopic(topic, { partitions: 2 })
    await source.producer().sendAll(numbered(topic, 8, 2))
    await commitOffset(source, 'shipping', topic, 1n)
    await mirror(topic, [topic])
    await untilCaughtUp(worker, topic)
    await untilCommitted(target, 'shipping', topic, 1n)
    const ends = [0, 1].map((partition) => ({
      topic,
      partition,
      offset: 4n,
      leaderEpoch: -1,
      metadata: '',
    }))
    for (const group of ['shipping', 'trial', 'moved'])
      await target.admin.groups.commit(group, ends)
    const offsetsOf = async (group: string) =>
      (await target.admin.groups.offsets(group)).flatMap((e) => (e.topic === topic ? e.offset : []))
    {
      await using _member = await joinGroup(target, 'trial')
      expect((await post('tried/promote')).message).toContain('Group trial has members')
    }
    const command = ['mirror', 'promote', topic, '--keep-groups', 'moved', '--url', worker.url]
    const { stdout } = await naru([...command, '--dry-run'])
    expect(stdout).toContain('would move group shipping in tried:0 from offset 4 back to 1')
    expect(await offsetsOf('shipping')).toEqual([4n, 4n])
    expect((await naru([...command, '--yes'])).stdout).toContain('deleted offset 4 of group trial')
    const offsets = await Promise.all(['shipping', 'trial', 'moved'].map(offsetsOf))
    expect(offsets).toEqual([[1n], [], [4n, 4n]])

    await target.producer().send({ topic, partition: 0, value: 'local' })
    await source.producer().send({ topic, partition: 1, value: 'forgotten' })
    expect(await post('tried/verify')).toMatchObject([
      { records: 4, error: null },
      {
        records: 4,
        error: expect.stringContaining('offset 4 was not copied before the promotion'),
      },
    ])
    await discard(topic)
  })

  it('fails if another topic has replaced the copy', async () => {
    const topics = ['m-deleted']
    await post('m/remove', { topics })
    await untilSynced('m-busy')
    await target.admin.deleteTopic('m-deleted')
    await target.admin.createTopic('m-deleted', { partitions: 1 })
    expect(await rejectionOf({ topics })).toBe('Target topic m-deleted was deleted')
  })

  it("by hand discards the source's producers, and stops copying group offsets", async () => {
    const topic = 'm-ended'
    await target.admin.alterTopicConfigs(topic, { 'naru.mirror.state': 'promoting' })
    await target.admin.alterTopicConfigs(topic, { 'naru.mirror.state': undefined })
    expect(await target.admin.transactions.describeProducers({ topic, partition: 0 })).toEqual([])
    await target.producer().send({ topic, value: 'local' })
    await commitOffset(source, 'late', topic, 4n)
    await commitOffset(source, 'late', 'm-busy', 1n)
    await untilCommitted(target, 'late', 'm-busy', 1n)
    expect((await target.admin.groups.offsets('late')).map(({ offset }) => offset)).not.toContain(
      4n,
    )
  })
})

describe('a prefixed mirror', { timeout: 120_000 }, () => {
  it('copies committed records exactly once while a second worker is killed', async () => {
    await source.admin.createTopic('clicks', { partitions: 4 })
    await mirror('eu', ['clicks'], 'prefixed')
    await using producer = source.producer({ transactionalId: 'clicks' })
    const writeUntil = (description: string, isDone: () => Promise<boolean>) =>
      eventually(description, async () => {
        const transaction = await producer.beginTransaction()
        await transaction.sendAll(numbered('clicks', 40, 4))
        await transaction.abort()
        await producer.transaction((t) => t.sendAll(numbered('clicks', 40, 4)))
        return (await isDone()) || undefined
      })
    await using other = await startWorker(targetCluster.bootstrap)
    await writeUntil('the second worker copies', async () =>
      /copied_bytes_total{mirror="eu"} [1-9]/.test(
        await (await fetch(`${other.url}/metrics`)).text(),
      ),
    )
    await other.terminate('SIGKILL')
    await writeUntil('more is written', async () => true)
    await untilCaughtUp(worker, 'eu')
    const originals = await recordsIn(source, 'clicks')
    const copies = await eventually('all records are visible', async () => {
      const records = await recordsIn(target, 'eu.clicks')
      return records.length >= originals.length ? records : undefined
    })
    const contents = (records: typeof copies) => records.map(({ offset: _, ...rest }) => rest)
    expect(contents(copies)).toEqual(contents(originals))
    expect(await post('eu/verify')).toMatchObject(Array(4).fill({ error: null }))

    const index = originals.findLastIndex(({ partition }) => partition === 0)
    await commitOffset(source, 'analytics', 'clicks', originals[index]!.offset)
    await untilCommitted(target, 'analytics', 'eu.clicks', copies[index]!.offset)
  })

  it('copies records that the current configs of the source would reject', async () => {
    const topic = 'documents'
    await source.admin.createTopic(topic, { partitions: 1 })
    const sizes = [1, 2 << 20, 1, 40 << 20]
    const producer = source.producer({ compression: 'zstd', bufferMemory: 64 << 20 })
    for (const size of sizes)
      await producer.send({ topic, value: Buffer.alloc(size), timestamp: 1n })
    await source.admin.alterTopicConfigs(topic, {
      'max.message.bytes': '100',
      'segment.bytes': String(1 << 20),
      'message.timestamp.before.max.ms': '1000',
      'cleanup.policy': 'compact',
      'min.cleanable.dirty.ratio': '1',
      'min.compaction.lag.ms': String(2 ** 52),
    })
    await mirror(topic, [topic], 'prefixed')
    await untilCaughtUp(worker, topic)
    const verified = await eventually('the last transaction is visible', async () => {
      const [result] = await post(`${topic}/verify`)
      return result.records === sizes.length ? result : undefined
    })
    expect(verified).toMatchObject({ error: null })
    await discard(topic)
  })

  it('keeps the codec of each batch, and takes about the space of the source', async () => {
    const topic = 'codecs'
    await source.admin.createTopic(topic, { partitions: 1 })
    for (const compression of [...compressionTypes, ...compressionTypes]) {
      await using producer = source.producer({ compression })
      await producer.sendBatch({ topic, partition: 0 }, logLines(compression === 'none' ? 5 : 3000))
    }
    await mirror(topic, [topic], 'prefixed')
    await untilCaughtUp(worker, topic)
    const [original, copy] = [
      await storageOf(source, topic),
      await storageOf(target, 'codecs.codecs'),
    ]
    expect(copy.codecs).toEqual(original.codecs)
    expect(copy.bytes).toBeLessThan(1.1 * original.bytes)
    await discard(topic)
  })

  it('follows the log start of a source that has a size limit', async () => {
    await createFilled('limited', 5, { 'retention.bytes': '1000000' })
    await mirror('limited', ['limited'], 'prefixed')
    await untilCaughtUp(worker, 'limited')
    await source.admin.deleteRecords('limited', new Map([[0, 3n]]))
    await eventually('the copies are deleted', async () => {
      return (await target.offsets('limited.limited', 'earliest')).get(0) === 3n || undefined
    })
    await discard('limited')
  })

  it('reports a foreign record in verify', async () => {
    await target.producer().send({ topic: 'eu.clicks', partition: 0, value: 'foreign' })
    await source.producer().send({ topic: 'clicks', partition: 0, value: 'next' })
    await untilCaughtUp(worker, 'eu')
    const { code, stdout } = await naru(['mirror', 'verify', 'eu', '--url', worker.url])
    expect([code, stdout]).toEqual([10, expect.stringContaining('differs from its copy')])
  })

  it("copies a topic that is named with its prefix, and no offset below the copy's start", async () => {
    await createFilled('us.eu.views', 3)
    await post('eu/add', { topics: ['us.eu.views'] })
    await untilCaughtUp(worker, 'eu')
    await target.admin.deleteRecords('eu.us.eu.views', new Map([[0, 2n]]))
    await commitOffset(source, 'slow', 'us.eu.views', 1n)
    await untilCommitted(target, 'slow', 'eu.us.eu.views', 2n)
  })

  it('copies a topic from the start if its copy is deleted while records arrive', async () => {
    await createFilled('live', 2)
    await mirror('again', ['live'], 'prefixed')
    await untilCaughtUp(worker, 'again')
    const { topicId } = await target.admin.describeTopic('again.live')
    await target.admin.deleteTopic('again.live')
    await source.producer().send({ topic: 'live', value: 'v2' })
    await eventually('the topic is recreated', async () => {
      const copy = await target.admin.findTopic('again.live')
      return copy?.topicId === topicId ? undefined : copy
    })
    const records = await eventually('the records are copied', async () => {
      const copies = await recordsIn(target, 'again.live')
      return copies.length >= 3 ? copies : undefined
    })
    expect(records.map(({ value }) => value)).toEqual(['v0', 'v1', 'v2'])
  })

  it('stops a copy that is ahead of its checkpoint until the copy is deleted', async () => {
    await createFilled('ahead', 2)
    await mirror('ahead', ['ahead'], 'prefixed')
    await untilCaughtUp(worker, 'ahead')
    await pause('ahead', 'ahead')
    const { topicId } = await target.admin.describeTopic('ahead.ahead')
    const value = JSON.stringify({ offset: 1, leaderEpoch: -1, runs: [[0, 0, 1]] })
    await target.producer().send({ topic: '_mirror-state', key: `checkpoint/${topicId}/0`, value })
    await post('ahead/add', { topics: ['ahead'] })
    await untilError('ahead', 'ahead.ahead:0 must end at offset 1')
    await target.admin.deleteTopic('ahead.ahead')
    await untilStatus(worker, 'ahead', ({ lag, topics }) => lag === 0 && topics[0]?.error === null)
    await eventually('the records are copied once', async () => {
      return (await recordsIn(target, 'ahead.ahead')).length === 2 || undefined
    })
    await discard('ahead')
  })

  it('leaves no topics to a successor of the other mode', async () => {
    await callJson(worker, 'DELETE /mirrors/again')
    await mirror('again', [])
    expect(await callJson(worker, 'GET /mirrors/again')).toMatchObject({ topics: [] })
    expect(await callJson(worker, 'DELETE /mirrors/again')).toEqual({})
  })

  it('does not copy records back to the cluster that they came from', async () => {
    await target.admin.createTopic('local.clicks', { partitions: 1 })
    await using reverse = await startWorker(sourceCluster.bootstrap, [
      'mirror.name=us',
      `mirror.source=${targetCluster.bootstrap}`,
      'mirror.topics=*clicks',
      'mirror.mode=prefixed',
    ])
    expect((await untilCaughtUp(reverse, 'us')).topics).toMatchObject([{ topic: 'local.clicks' }])
  })
})

describe('a diverged source', { timeout: 120_000 }, () => {
  it('stops a recreated topic until its copy is deleted', async () => {
    await createFilled('recreated', 2)
    await mirror('r', ['recreated'])
    await untilCaughtUp(worker, 'r')
    await source.admin.deleteTopic('recreated')
    await createFilled('recreated', 5)
    await untilError('r', 'was deleted and recreated')
    expect(await recordsIn(target, 'recreated')).toHaveLength(2)
    await target.admin.deleteTopic('recreated')
    await untilStatus(worker, 'r', ({ lag, topics }) => lag === 0 && topics[0]?.error === null)
    expect(await recordsIn(target, 'recreated')).toHaveLength(5)
  })

  it('stops partitions that were truncated or rewritten, but follows the log start', async () => {
    const [short, rewritten, expired, emptied] = ['short', 'rewritten', 'expired', 'emptied']
    for (const topic of [short, rewritten, expired, emptied]) await createFilled(topic, 2)
    const directory = dirname(sourceCluster.broker(1).logFile)
    const backup = join(sourceCluster.directory, 'backup')
    await sourceCluster.stop(1)
    cpSync(directory, backup, { recursive: true })
    await sourceCluster.restart(1)
    await source.producer().sendAll([short, rewritten].map((topic) => ({ topic, value: 'lost' })))
    await mirror(short, [short], 'prefixed')
    await mirror(rewritten, [rewritten])
    await mirror('slow', [emptied, expired])
    await mirror('late', [emptied, expired], 'prefixed')
    for (const name of [short, rewritten, 'slow', 'late']) await untilCaughtUp(worker, name)

    await worker.terminate('SIGKILL')
    await sourceCluster.kill(1)
    rmSync(directory, { recursive: true })
    cpSync(backup, directory, { recursive: true })
    await sourceCluster.restart(1)
    const records = [numbered(rewritten, 1), numbered(expired, 1), numbered(emptied, 2)]
    await source.producer().sendAll(records.flat())
    await source.producer().sendAll(numbered(expired, 2))
    for (const topic of [expired, emptied])
      await source.admin.deleteRecords(topic, new Map([[0, 4n]]))
    worker = resources.use(await startWorker(targetCluster.bootstrap))
    await untilError(short, 'truncated from offset 3 to 2')
    await untilError(rewritten, 'its batch at offset 2 differs from the copy')
    expect((await post(`${short}/verify`))[0].error).toContain('offset 2 is missing on the source')
    for (const name of ['slow', 'late']) {
      await untilCaughtUp(worker, name)
      const verified = [0, 1].map((records) => ({ records, error: null }))
      expect(await post(`${name}/verify`)).toMatchObject(verified)
    }
    const metrics = await (await fetch(`${worker.url}/metrics`)).text()
    expect(metrics).toMatch(/skipped_offsets_total{mirror="slow"} [1-9]/)
    expect(metrics).toMatch(/skipped_offsets_total{mirror="late"} [1-9]/)
    await eventually('the copy has only the records of the source', async () => {
      return (await target.offsets(expired, 'earliest')).get(0) === 4n || undefined
    })
    await source.admin.deleteRecords(rewritten, new Map([[0, 3n]]))
    await untilSynced(rewritten)
    expect(await recordsIn(target, rewritten)).toHaveLength(3)
    const { code, stdout } = await naru(['mirror', 'status', short, '--url', worker.url])
    expect([code, stdout]).toEqual([
      10,
      expect.stringContaining('short:0: The source was truncated'),
    ])
  })
})

it('logs in to secured clusters, and serves only administrators', {
  timeout: 120_000,
}, async () => {
  await worker.terminate('SIGKILL')
  await using broker = await startAclBroker(['reader', 'writer'], {
    'group.min.session.timeout.ms': '1',
  })
  const bootstrap = broker.addresses.SASL_PLAINTEXT
  await using root = await connectAs(superUser, bootstrap)
  await root.admin.createTopic('orders', { partitions: 1 })
  await root.admin.createTopic('copy', { configs: { 'naru.mirror.state': 'mirroring' } })
  await root.producer().send({ topic: 'orders', value: 'secret' })
  await root.admin.acls.create([
    allow('reader', 'READ', 'TOPIC', 'orders'),
    allow('reader', 'DESCRIBE_CONFIGS', 'TOPIC', 'orders'),
    allow('writer', 'ALL', 'TOPIC', '*'),
    allow('writer', 'ALL', 'TRANSACTIONAL_ID', '*'),
  ])
  const propertiesOf = (user: string) => {
    const file = join(sourceCluster.directory, `${user}.properties`)
    writeFileSync(file, clientProperties(user).join('\n'))
    return file
  }
  const sourceConfig = propertiesOf('reader')
  await using secured = await startWorker(bootstrap, [
    ...clientProperties(superUser),
    `source.config.allowed.paths=${sourceCluster.directory}`,
  ])
  const call = (method: string, path: string, headers: object, body?: object) =>
    fetch(secured.url + path, {
      method,
      headers: { ...headers, 'content-type': 'application/json' },
      ...(body && { body: JSON.stringify(body) }),
    })

  const { paths } = await callJson(secured, 'GET /openapi.json')
  for (const [path, methods] of Object.entries<object>(paths)) {
    for (const method of Object.keys(methods)) {
      expect((await call(method, path, {})).status, path).toBe(401)
      expect((await call(method, path, basicAuth('writer'))).status, path).toBe(403)
    }
  }
  expect(await unauditedRoutes(secured, superUser)).toEqual([])
  const request = { name: 'm', source: bootstrap, sourceConfig, mode: 'prefixed', topics: ['*'] }
  for (const file of ['/etc/passwd', `${sourceCluster.directory}/../absent`]) {
    const named = { source: bootstrap, sourceConfig: file, topics: [] }
    const bodies = { '/mirrors': { ...request, ...named }, '/mirrors/m/reverse': named }
    for (const [path, body] of Object.entries(bodies)) {
      const response = await call('POST', path, basicAuth(superUser), body)
      expect(await response.text()).toContain(`${file} is not inside`)
    }
  }
  const created = await call('POST', '/mirrors', basicAuth(superUser), request)
  expect(created.status).toBe(200)
  const { id } = JSON.parse(await created.text())
  const metrics = async () => (await call('GET', '/metrics', {})).text()
  await expect.poll(metrics, { timeout: 60_000 }).toContain(`{mirror="${id}"}`)
  expect(await metrics()).not.toContain('mirror="m"')
  const sasl = ['--command-config', propertiesOf(superUser), '--url', secured.url]
  const status = await naru(['mirror', 'status', '--wait', ...sasl])
  expect(status).toMatchObject({ code: 0, stdout: expect.stringContaining('m.orders') })
  await eventually('the record is visible', async () => (await recordsIn(root, 'm.orders'))[0])

  await using writer = await connectAs('writer', bootstrap)
  const batch = encodeBatch([{ key: null, value: null, headers: [], timestamp: 1n }])
  const denied = 'CLUSTER_AUTHORIZATION_FAILED'
  await expect(
    writer[batchApi].writeMirrored({ topic: 'copy', partition: 0 }, batch),
  ).rejects.toThrow(denied)
  const promoting = { 'naru.mirror.state': 'promoting' }
  await expect(writer.admin.alterTopicConfigs('copy', promoting)).rejects.toThrow(denied)
  await root[batchApi].writeMirrored({ topic: 'copy', partition: 0 }, batch)
})

it('copies ACLs and quotas in both directions, and names the users that it cannot', {
  timeout: 120_000,
}, async () => {
  await using stack = new AsyncDisposableStack()
  const start = async () => {
    const broker = stack.use(await startAclBroker([], { 'group.min.session.timeout.ms': '1' }))
    const bootstrap = broker.addresses.SASL_PLAINTEXT
    return { bootstrap, admin: stack.use(await connectAs(superUser, bootstrap)).admin }
  }
  const [from, to] = await Promise.all([start(), start()])
  const reads = allow('alice', 'READ', 'TOPIC', 'orders')
  const writes = allow('alice', 'WRITE', 'TOPIC', 'orders')
  const group = allow('alice', 'READ', 'GROUP', 'billing')
  const local = allow('bob', 'READ', 'TOPIC', 'orders')
  for (const topic of ['orders', 'payments']) await from.admin.createTopic(topic, { partitions: 1 })
  await from.admin.acls.create([reads, writes, group, allow('alice', 'READ', 'TOPIC', 'other')])
  await from.admin.quotas.alter({ user: 'alice', clientId: null }, { producer_byte_rate: 1e6 })
  await from.admin.users.setPassword('alice', 'secret')
  await to.admin.acls.create([local])
  const sourceConfig = join(sourceCluster.directory, 'root.properties')
  writeFileSync(sourceConfig, clientProperties(superUser).join('\n'))
  const secured = stack.use(
    await startWorker(to.bootstrap, [
      ...clientProperties(superUser),
      ...['mirror.name=m', `mirror.source=${from.bootstrap}`, 'mirror.topics=orders,payments'],
      `mirror.source.config=${sourceConfig}`,
    ]),
  )
  const run = (...args: string[]) =>
    naru(['mirror', ...args, '--command-config', sourceConfig, '--url', secured.url])
  const untilAcls = (...acls: Acl[]) =>
    expect
      .poll(async () => new Set(await to.admin.acls.list()), { timeout: 60_000 })
      .toEqual(new Set(acls))

  expect((await run('status', '--wait')).stderr).toMatch(
    /SCRAM passwords cannot be copied.*: alice/,
  )
  await untilAcls(reads, writes, group, local)
  expect(await to.admin.quotas.list()).toEqual(await from.admin.quotas.list())
  await from.admin.acls.delete([reads])
  await untilAcls(writes, group, local)
  await from.admin.acls.delete([writes])
  await untilAcls(group, local)
  const denial = { ...allow('dave', 'WRITE', 'TOPIC', 'orders'), permission: 'DENY' } as const
  await from.admin.acls.create([writes, denial])
  const { stderr } = await run('promote', 'm', 'orders', '--dry-run')
  expect(stderr).toMatch(/removed these grants of User:alice.*: ALLOW READ on TOPIC orders\n/)
  expect(stderr).toMatch(/added these denials of User:dave.*: DENY WRITE on TOPIC orders\n/)
  await from.admin.acls.delete([denial])
  const promoted = await run('promote', 'm', 'orders', '--yes')
  expect(promoted).toMatchObject({ code: 0, stderr: expect.not.stringContaining('dave') })
  await from.admin.acls.delete([writes, group])
  await from.admin.acls.create([allow('carol', 'READ', 'TOPIC', '*')])
  await expect
    .poll(async () => (await run('status')).stderr, { timeout: 60_000 })
    .toMatch(/only the source .*carol: ALLOW READ on TOPIC \*.*only the target .*alice.*billing/s)
  await untilAcls(writes, group, local)

  expect(await run('promote', 'm', '--yes')).toMatchObject({ code: 0 })
  await to.admin.quotas.alter({ user: 'alice', clientId: null }, { producer_byte_rate: 2e6 })
  const former = stack.use(
    await startWorker(from.bootstrap, [
      ...clientProperties(superUser),
      `source.config.allowed.paths=${sourceConfig}`,
    ]),
  )
  const files = ['--source-config', sourceConfig, '--command-config', sourceConfig]
  const reverse = ['reverse', 'm', '--source', to.bootstrap, '--url', former.url, '--yes']
  expect(await naru(['mirror', ...reverse, ...files])).toMatchObject({ code: 0 })
  await expect
    .poll(() => from.admin.quotas.list(), { timeout: 60_000 })
    .toEqual(await to.admin.quotas.list())
})
