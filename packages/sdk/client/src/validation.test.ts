import { expect, it } from 'vitest'
import type { Client } from './client.ts'
import { connect } from './connect.ts'
import { NaruError } from './errors.ts'
import { resolveGroupSettings } from './groups/group-member.ts'
import { checkConsumer } from './groups/group-options.ts'
import { ScriptedBroker } from './testing/scripted-broker.ts'

/** What a JavaScript caller may pass. */
const js = (value: unknown) => value as never
const group = { groupId: 'g' }
const protocol = js({ protocols() {}, assign() {}, onAssigned() {} })

/** Each entry point, called with valid arguments and the given options. */
const entryPoints: Record<string, (client: Client, options: object) => unknown> = {
  connect: (_, options) => connect('broker', options),
  ssl: (_, ssl) => connect('broker', { ssl }),
  sasl: (_, options) =>
    connect('broker', { sasl: { mechanism: 'PLAIN', username: 'u', password: 'p', ...options } }),
  close: (client, options) => client.close(options),
  topic: (client, options) => client.topic('t', options),
  producer: (client, options) => client.producer(options),
  send: (client, fields) => client.producer().send({ topic: 't', value: 'v', ...fields }),
  consume: (client, options) => client.consume('t', { from: 0n, ...options }).next(),
  fetch: (client, options) => client.fetch({ topic: 't', partition: 0, offset: 0n }, options),
  partitionConsumer: (client, options) => client.partitionConsumer(options),
  poll: (client, options) => client.partitionConsumer().poll(options),
  consumer: (client, options) => client.consumer({ ...group, ...options }),
  subscribe: (client, options) => client.consumer(group).subscribe('t', options).next(),
  batches: (client, options) => client.consumer(group).batches('t', options).next(),
  process: (client, options) => client.consumer(group).process('t', () => {}, options),
  transform: (client, options) =>
    client.consumer(group).transform('t', { producer: client.producer(), ...options }, () => {}),
  membership: (client, options) => client.groupMembership({ ...group, ...options }, protocol),
  createTopic: ({ admin }, options) => admin.createTopic('t', options),
  createPartitions: ({ admin }, options) => admin.createPartitions('t', 2, options),
  deleteRecords: ({ admin }, options) => admin.deleteRecords('t', new Map(), options),
  alterConfigs: ({ admin }, options) => admin.alterTopicConfigs('t', {}, options),
  deleteGroup: ({ admin }, options) => admin.groups.delete('g', options),
  reset: ({ admin }, options) => admin.groups.resetOffsets('g', { to: 0n, ...options }),
  deleteAcls: ({ admin }, filter) => admin.acls.delete([filter]),
  quotas: ({ admin }, entity) => admin.quotas.alter(entity, {}),
  setPassword: ({ admin }, options) => admin.users.setPassword('u', 'p', options),
  transactions: ({ admin }, filter) => admin.transactions.list(filter),
  events: ({ admin }, request) => admin.cluster.events(request).next(),
}

async function rejection(call: (client: Client) => unknown): Promise<string> {
  const broker = new ScriptedBroker()
  const calling = Promise.try(call, broker.client())
  const error = await broker.clock.drive(calling, 1_000).catch((caught: unknown) => caught)
  if (!NaruError.is(error, 'NARU_INVALID')) expect.fail(`expected NARU_INVALID, got ${error}`)
  return error.message
}

it.each(Object.entries(entryPoints))('%s rejects an unknown option', async (_, call) => {
  expect(await rejection((client) => call(client, { bogus: 1 }))).toMatch(/^Unknown \w+ bogus/)
})

it.each([
  ['connect', { requestTimeout: 1 }, 'did you mean requestTimeoutMs?'],
  ['connect', { retryTimeoutMs: '5' }, "retryTimeoutMs must be a number >= 0, got '5'"],
  ['connect', { requestTimeoutMs: Infinity }, 'requestTimeoutMs must be a number from 1 to'],
  ['connect', { sasl: 'hunter2' }, 'sasl must be an object, got string'],
  ['ssl', { rejectUnauthorized: false }, 'certificates are always verified'],
  ['producer', { acks: 1 }, 'acks must be all or leader, got 1'],
  ['producer', { lingerMs: Number.NaN }, 'lingerMs must be'],
  ['producer', { transactionalId: null }, 'transactionalId must be'],
  ['producer', { valueSerializer: JSON.stringify }, 'an object with serialize()'],
  ['send', { messages: [] }, 'use sendAll'],
  ['send', { header: {} }, 'did you mean headers?'],
  ['send', { topic: undefined }, 'topic must be'],
  ['send', { headers: { tags: ['one', 'two'] } }, 'Header tags must be'],
  ['send', { headers: { count: 2 } }, 'Header count must be'],
  ['send', { headers: new Map([['a', 'b']]) }, 'headers must be an object or an array, got Map'],
  ['consume', { from: undefined }, 'from must be'],
  ['consume', { from: { timestamp: 1 } }, 'from must be'],
  ['consumer', { groupId: undefined }, 'groupId must be'],
  ['consumer', { autoCommit: false }, "use commit: 'manual'"],
  ['consumer', { commit: false }, 'commit must be'],
  ['consumer', { strategies: ['sticky'] }, 'strategies[0] must be'],
  ['consumer', { memberId: 'm' }, 'memberId must be unset with protocol classic'],
  ['consumer', { protocol: 'consumer', sessionTimeoutMs: 9_000 }, 'unset with protocol consumer'],
  ['consumer', { sessionTimeoutMs: 3_000 }, 'heartbeatIntervalMs must be less than'],
  ['subscribe', { fromBeginning: true }, 'a new group starts there by default'],
  ['process', { concurrency: 0 }, 'concurrency must be'],
  ['process', { orderBy: 'partitions' }, 'orderBy must be'],
  ['createTopic', { numPartitions: 3 }, 'use partitions'],
  ['createTopic', { configs: { 'retention.ms': 1 } }, 'retention.ms must be a string'],
  ['deleteAcls', { operation: 'read' }, 'operation must be'],
])('%s rejects %o', async (name, options, message) => {
  expect(await rejection((client) => entryPoints[name]?.(client, options))).toContain(message)
})

it.each([{ topic: 't' }, [], 'not legal', undefined])(
  'rejects a subscription to %o',
  async (topics) => {
    const subscribe = (client: Client) => client.consumer(group).subscribe(js(topics)).next()
    expect(await rejection(subscribe)).toMatch(/^(topics|Topic name) must/)
  },
)

it.each([0, 'beginning', undefined, { offset: 1n }])(
  'rejects the position %o',
  async (position) => {
    expect(await rejection((client) => client.offsets('t', js(position)))).toContain(
      'position must',
    )
  },
)

it.each(['offest', 'from', 'fromBeginning'])(
  'rejects %s as the start of a partition',
  async (name) => {
    const starts = [{ topic: 't', partition: 0, [name]: 'earliest' }]
    const assign = (client: Client) => client.partitionConsumer().assign(starts)
    expect(await rejection(assign)).toBe(`Unknown field ${name} of a partition: use offset`)
  },
)

it('rejects a committed offset that is not a bigint', async () => {
  const offsets = js([{ topic: 't', partition: 0, offset: '5' }])
  const commit = (client: Client) => client.partitionConsumer(group).commit(offsets)
  expect(await rejection(commit)).toBe("offsets[0].offset must be a 64-bit bigint >= 0, got '5'")
})

it('an undefined option selects its default', () => {
  const options = js({ ...group, autoCommitIntervalMs: undefined })
  const { autoCommitIntervalMs } = resolveGroupSettings('t', checkConsumer(options))
  expect(autoCommitIntervalMs).toBe(5_000)
})

it('sends a view of a Uint8Array, and a consumed record as it is', async () => {
  const broker = new ScriptedBroker()
  const value = new TextEncoder().encode('abc').subarray(1)
  const consumed = { topic: 't', partition: 0, offset: 7n, raw: undefined, commit() {}, value }
  await broker.clock.drive(broker.client().producer().send(consumed))
  expect(broker.batches).toEqual(['t:0 0/0 bc'])
})
