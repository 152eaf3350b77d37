// ShareFetch and ShareAcknowledge between users: sessions, ACLs, quotas and the memory budget.
import { writeFileSync } from 'node:fs'
import { type Client, RejectError } from '@naru/client'
import { kafkaErrorByCode, resourceTypes } from '@naru/model'
import { apis, type RequestOf } from '@naru/protocol'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import {
  allow,
  basicAuth,
  clientProperties,
  connectAs,
  startAclBroker,
  superUser,
} from '../support/acl-broker.ts'
import { requireResponse } from '../support/broker-driver.ts'
import { eventually } from '../support/eventually.ts'
import { naru } from '../support/naru.ts'
import { alter, metadata, operations } from '../support/requests.ts'
import type { SecuredBroker } from '../support/secured-broker.ts'
import { WireClient } from '../support/wire-client.ts'

type Fetch = RequestOf<typeof apis.shareFetch>

const poolBytes = 16 << 20
const maxSessions = 16
const poll = { timeout: 60_000 }
const users = ['alice', 'bob', 'greedy', 'guest', 'limited']
const stack = new AsyncDisposableStack()
let broker: SecuredBroker
let root: Client

beforeAll(async () => {
  broker = stack.use(
    await startAclBroker([...users, 'worker', 'redriver'], {
      'queued.max.request.bytes': `${poolBytes}`,
      'group.share.max.share.sessions': `${maxSessions}`,
      'share.coordinator.state.topic.num.partitions': '1',
    }),
  )
  root = stack.use(await connectAs(superUser, broker.addresses.SASL_PLAINTEXT))
  const readers = users.filter((user) => user !== 'guest')
  await root.admin.acls.create(
    readers.flatMap((user) => [
      allow(user, 'READ', 'TOPIC', '*'),
      allow(user, 'READ', 'GROUP', '*'),
    ]),
  )
})
afterAll(() => stack.disposeAsync())

async function logIn(user: string): Promise<WireClient> {
  const wire = new WireClient(broker.addresses.SASL_PLAINTEXT, { requestTimeoutMs: 90_000 })
  onTestFinished(() => wire[Symbol.asyncDispose]())
  await wire.request(apis.saslHandshake, 1, { mechanism: 'PLAIN' })
  const authBytes = Buffer.from(`\0${user}\0${user}-secret`)
  await wire.request(apis.saslAuthenticate, 1, { authBytes })
  return wire
}

/** Creates a topic and a share group of the same name. */
async function createQueue(name: string) {
  await root.admin.createTopic(name, { partitions: 1 })
  const wire = await logIn(superUser)
  const configs = [
    ['share.auto.offset.reset', operations.set, 'earliest'],
    ['share.record.lock.duration.ms', operations.set, '60000'],
  ] as const
  const change = alter(name, configs, { type: resourceTypes.group })
  expect(await wire.request(apis.incrementalAlterConfigs, 1, change)).toMatchObject({
    responses: [{ errorCode: 0 }],
  })
  const { topics } = requireResponse(await wire.request(apis.metadata, 12, metadata([name])))
  await eventually('the group exists', async () => {
    await wire.request(apis.findCoordinator, 4, { key: '', keyType: 0, coordinatorKeys: [name] })
    const request = { groupId: name, memberId: 'founder', memberEpoch: 0, rackId: null }
    const response = await wire.request(apis.shareGroupHeartbeat, 1, {
      ...request,
      subscribedTopicNames: [name],
    })
    return requireResponse(response).errorCode === 0 || undefined
  })
  const producer = root.producer()
  return {
    send: (value: string | Buffer = 'job') => producer.send({ topic: name, value }),
    member: async (user: string, memberId = user) =>
      new Member(await logIn(user), { groupId: name, memberId, topicId: topics[0]!.topicId }),
  }
}

class Member {
  epoch = 0
  readonly wire: WireClient
  readonly #ids: { groupId: string; memberId: string; topicId: string }

  constructor(wire: WireClient, ids: { groupId: string; memberId: string; topicId: string }) {
    this.wire = wire
    this.#ids = ids
  }

  async fetch(fields: Partial<Fetch> = {}) {
    const response = await this.wire.request(apis.shareFetch, 2, {
      ...this.#request([]),
      maxWaitMs: 60_000,
      minBytes: 1,
      maxBytes: 50 << 20,
      maxRecords: 500,
      batchSize: 500,
      shareAcquireMode: 1,
      forgottenTopicsData: [],
      ...fields,
    })
    const { errorCode, responses, throttleTimeMs } = requireResponse(response)
    const partition = responses[0]?.partitions[0]
    return {
      error: kafkaErrorByCode(errorCode || (partition?.errorCode ?? 0)).name,
      acquired: partition?.acquiredRecords ?? [],
      bytes: partition?.records.length ?? 0,
      throttleTimeMs,
    }
  }

  /** Resolves with the name of the error. */
  async accept(offset: bigint): Promise<string> {
    const batch = { firstOffset: offset, lastOffset: offset, acknowledgeTypes: [1] }
    const response = await this.wire.request(apis.shareAcknowledge, 2, this.#request([batch]))
    const { errorCode, responses } = requireResponse(response)
    return kafkaErrorByCode(errorCode || responses[0]!.partitions[0]!.errorCode).name
  }

  #request(
    acknowledgementBatches: Fetch['topics'][number]['partitions'][number]['acknowledgementBatches'],
  ) {
    const { topicId, ...ids } = this.#ids
    const topics = [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }]
    return { ...ids, shareSessionEpoch: this.epoch++, isRenewAck: false, topics }
  }
}

const first = (deliveryCount: number) => [{ firstOffset: 0n, lastOffset: 0n, deliveryCount }]

it("a user cannot acknowledge, replace or close the session of another user's member", async () => {
  const queue = await createQueue('impostors')
  await queue.send()
  const alice = await queue.member('alice')
  expect((await alice.fetch()).acquired).toEqual(first(1))
  const impostor = await queue.member('bob', 'alice')
  for (const epoch of [1, -1]) {
    impostor.epoch = epoch
    expect(await impostor.accept(0n)).toBe('SHARE_SESSION_NOT_FOUND')
  }
  expect(await impostor.fetch({ maxWaitMs: 0 })).toMatchObject({ error: 'NONE', acquired: [] })
  impostor.epoch = -1
  expect(await impostor.accept(0n)).toBe('INVALID_RECORD_STATE')
  expect(await alice.accept(0n)).toBe('NONE')
})

it('a closed connection releases its records long before their locks expire', async () => {
  const queue = await createQueue('disconnects')
  await queue.send()
  const [alice, bob] = [await queue.member('alice'), await queue.member('bob')]
  await alice.fetch()
  const waiting = bob.fetch({ maxWaitMs: 30_000 })
  await alice.wire[Symbol.asyncDispose]()
  expect((await waiting).acquired).toEqual(first(2))
})

it('one user cannot exhaust the share sessions', async () => {
  const queue = await createQueue('sessions')
  const open = async (user: string, memberId: string) =>
    (await (await queue.member(user, memberId)).fetch({ maxWaitMs: 0 })).error
  const errors: string[] = []
  for (let id = 0; id <= maxSessions / 2; id++) errors.push(await open('greedy', `${id}`))
  expect([errors[0], errors.at(-1)]).toEqual(['NONE', 'SHARE_SESSION_LIMIT_REACHED'])
  expect(await open('alice', 'alice')).toBe('NONE')
})

it('a member needs READ on the group and the topic, also at the end of a long poll', async () => {
  const queue = await createQueue('acls')
  const onGroup = allow('guest', 'READ', 'GROUP', 'acls')
  const onTopic = allow('guest', 'READ', 'TOPIC', 'acls')
  const guest = await queue.member('guest')
  expect((await guest.fetch()).error).toBe('GROUP_AUTHORIZATION_FAILED')
  expect(await guest.accept(0n)).toBe('GROUP_AUTHORIZATION_FAILED')
  await root.admin.acls.create([onGroup])
  guest.epoch = 0
  expect((await guest.fetch()).error).toBe('TOPIC_AUTHORIZATION_FAILED')
  expect(await guest.accept(0n)).toBe('TOPIC_AUTHORIZATION_FAILED')
  await root.admin.acls.create([onTopic])
  const waiting = guest.fetch()
  await root.admin.acls.create([{ ...onTopic, permission: 'DENY' }])
  await queue.send()
  expect(await waiting).toMatchObject({ error: 'TOPIC_AUTHORIZATION_FAILED', bytes: 0 })
  expect((await (await queue.member('alice')).fetch()).acquired).toEqual(first(1))
})

it('a member beyond its fetch quota is paused, and acquires nothing by reconnecting', async () => {
  const queue = await createQueue('quotas')
  for (let i = 0; i < 2; i++) await queue.send(Buffer.alloc(10_000))
  await root.admin.quotas.alter({ user: 'limited' }, { consumer_byte_rate: 1 })
  const paused = await (await queue.member('limited')).fetch()
  expect(paused.acquired).toEqual(first(1))
  expect(paused.throttleTimeMs).toBeGreaterThan(60_000)
  const evader = await queue.member('limited', 'evader')
  expect(await evader.fetch()).toMatchObject({ error: 'NONE', acquired: [] })
})

it('responses shrink to the memory budget, and return their memory', async () => {
  const queue = await createQueue('memory')
  const count = 60
  for (let i = 0; i < count; i++) await queue.send(Buffer.alloc(500_000, i))
  const offsets: number[] = []
  const drain = async (memberId: string) => {
    const member = await queue.member('alice', memberId)
    while (offsets.length < count) {
      const { error, acquired, bytes } = await member.fetch({ maxWaitMs: 100 })
      expect(error).toBe('NONE')
      expect(bytes).toBeLessThan(poolBytes / 2)
      for (const { firstOffset, lastOffset } of acquired)
        for (let offset = firstOffset; offset <= lastOffset; offset++) offsets.push(Number(offset))
    }
  }
  await Promise.all(['a', 'b', 'c'].map(drain))
  expect(offsets.sort((a, b) => a - b)).toEqual([...Array(count).keys()])
  await eventually('the memory is returned', async () => {
    const headers = basicAuth(superUser)
    const text = await (await fetch(`http://${broker.addresses.HTTP}/metrics`, { headers })).text()
    return /^naru_memory_pool_used_bytes\S* 0$/m.test(text) || undefined
  })
})

it("a worker and a redrive of its dead letters need only the guide's ACLs", async () => {
  const [topic, group, letters] = ['emails', 'mailers', 'dlq.mailers']
  const { admin } = root
  await admin.createTopic(topic, { partitions: 1 })
  const configs = { 'errors.deadletterqueue.group.enable': 'true' }
  await admin.createTopic(letters, { partitions: 1, configs })
  const resource = { kind: 'group', name: group } as const
  await admin.configs.alter(resource, { 'errors.deadletterqueue.topic.name': letters })
  await admin.acls.create([
    allow('worker', 'READ', 'GROUP', group),
    allow('worker', 'DESCRIBE_CONFIGS', 'GROUP', group),
    allow('worker', 'ALTER_CONFIGS', 'GROUP', group),
    allow('worker', 'READ', 'TOPIC', topic),
    allow('redriver', 'DESCRIBE', 'GROUP', group),
    allow('redriver', 'DESCRIBE_CONFIGS', 'GROUP', group),
    allow('redriver', 'READ', 'TOPIC', letters),
    allow('redriver', 'READ', 'TOPIC', topic),
    allow('redriver', 'WRITE', 'TOPIC', topic),
    allow('redriver', 'CREATE', 'TOPIC', `${letters}.redriven`),
    allow('redriver', 'READ', 'TOPIC', `${letters}.redriven`),
    allow('redriver', 'WRITE', 'TOPIC', `${letters}.redriven`),
    allow('redriver', 'WRITE', 'TRANSACTIONAL_ID', `naru-redrive-${group}`),
  ])
  await root.producer().send({ topic, value: 'job' })
  await using client = await connectAs('worker', broker.addresses.SASL_PLAINTEXT)
  const redelivery = Promise.withResolvers<string>()
  client
    .queue(group)
    .process(
      topic,
      ({ offset, value }) => {
        if (offset === 0n) throw new RejectError('The job has failed')
        redelivery.resolve(String(value))
      },
      { autoOffsetReset: 'earliest' },
    )
    .catch(redelivery.reject)
  await expect.poll(async () => (await root.offsets(letters, 'latest')).get(0), poll).toBe(1n)

  const file = `${broker.pki.directory}/redriver.properties`
  writeFileSync(file, clientProperties('redriver').join('\n'))
  const { code, stderr } = await naru(['queue', 'redrive', group, '--yes', '--timeout', '1m'], {
    env: { NARU_COMMAND_CONFIG: file, NARU_BOOTSTRAP: broker.addresses.SASL_PLAINTEXT },
    timeoutMs: 120_000,
  })
  expect(code, stderr).toBe(0)
  expect(await redelivery.promise).toBe('job')
})

it('changes of start offsets are audited with their outcome', async () => {
  const [topic, group] = ['invoices', 'auditors']
  await root.admin.createTopic(topic, { partitions: 1 })
  const offsets = [{ topic, partition: 0, offset: 0n }]
  await root.admin.queues.setOffsets(group, offsets)
  await using guest = await connectAs('guest', broker.addresses.SASL_PLAINTEXT)
  await root.admin.acls.create([allow('guest', 'DESCRIBE', 'GROUP', group)])
  await expect(guest.admin.queues.setOffsets(group, offsets)).rejects.toThrow('AUTHORIZATION')
  await root.admin.queues.deleteOffsets(group, [topic])
  const changes = () =>
    broker.process.log
      .split('\n')
      .filter((line) => line.includes('admin-change') && line.includes(`${group}: ${topic}`))
      .map((line) => JSON.parse(line))
      .map(({ api, principal, outcome }) => `${api} ${principal} ${outcome}`)
  await expect
    .poll(changes, poll)
    .toEqual(
      expect.arrayContaining([
        'AlterShareGroupOffsets User:root completed',
        'AlterShareGroupOffsets User:guest GROUP_AUTHORIZATION_FAILED',
        'DeleteShareGroupOffsets User:root completed',
      ]),
    )
})
