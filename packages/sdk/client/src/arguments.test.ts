/** Calls each method in the API report with arguments that are wrong in exactly one place. */
import { readFileSync } from 'node:fs'
import { inspect } from 'node:util'
import { describe, expect, it } from 'vitest'
import type { Client } from './client.ts'
import { NaruError } from './errors.ts'
import { partitionForKey } from './producer/partitioner.ts'
import { ScriptedBroker } from './testing/scripted-broker.ts'

const report = readFileSync(new URL('../../../../api/client.api.md', import.meta.url), 'utf8')

/** The declared parameters of each method, by `Class.method`. Errors take no input. */
const declared = new Map(
  [...report.matchAll(/^export class (\w+)\b(?<!Error).*\n((?: .*\n)*)/gm)].flatMap(
    ([, owner, body]) => {
      let flat = body!.replaceAll('=>', '').replaceAll('\n', '')
      // Leaves only the parameter lists, without the brackets of their types.
      for (const brackets of [/<[^<>]*>/, /\{[^{}]*\}/, /(?<!\w)\([^()]*\)/])
        while (brackets.test(flat)) flat = flat.replace(brackets, '')
      return [...flat.matchAll(/(?:^|;) +(\w+)\(([^)]*)\)/g)].map(
        ([, method, list]) => [`${owner}.${method}`, list!.match(/\w+\??(?=:)/g) ?? []] as const,
      )
    },
  ),
)

const handler = () => {}
const partition = { topic: 't', partition: 0 }
const partitions = [partition]
const offsets = [{ ...partition, offset: 5n, leaderEpoch: 0, metadata: '' }]
const member = { groupId: 'g', generationId: 1, memberId: 'm', groupInstanceId: 'i' }
const topicView = { name: 't', partitions: [{ partition: 0 }] }
const content = { key: 'k', value: 'v', timestamp: 1n }
const record = { ...partition, ...content }
const voter = { nodeId: 1, directoryId: 'AAAAAAAAAAAAAAAAAAAAAQ' }
const resource = { kind: 'topic', name: 't' }
const reset = { to: 0n, topics: [{ topic: 't', partitions: [{ partition: 0 }] }] }
const resourceAccess = { resourceType: 'TOPIC', resourceName: 't', operation: 'READ' }
const access = { ...resourceAccess, principal: 'User:ada', host: '*' }
const acl = { ...access, patternType: 'LITERAL', permission: 'ALLOW' }
const protocol = { protocols: handler, assign: handler, onAssigned: handler }
const validateOnly = { validateOnly: true }
const dryRun = { dryRun: true }
const closing = { timeoutMs: 1 }
const start = { autoOffsetReset: 'earliest' }
const sink = { send: [record], sendAll: [[record]], sendBatch: [partition, [content]] }
const reading = {
  pause: [partitions],
  resume: [partitions],
  position: [partition],
  lag: [partition],
  seekToCommitted: [],
}

type Calls = readonly [create: (client: Client) => unknown, valid: Record<string, unknown[]>]

/** For each class, how to get an instance, and valid values for all parameters of its methods. */
const classes: Record<string, Calls> = {
  Client: [
    (client) => client,
    {
      close: [closing],
      consume: ['t', { from: 0n, partitions: [0] }],
      consumeBatches: ['t', { from: 0n }],
      consumer: [{ groupId: 'g' }],
      destroy: [],
      fetch: [{ ...partition, offset: 0n }, { maxBytes: 1 }],
      groupMembership: [{ groupId: 'g' }, protocol],
      offsets: ['t', { timestamp: 1n }, [0], 'read_committed'],
      partitionConsumer: [{ groupId: 'g' }],
      producer: [{ lingerMs: 1 }],
      queue: ['g', {}],
      topic: ['t', { create: false }],
      withSignal: [new AbortController().signal],
      withSpan: [{ topic: 't', headers: [] }, handler, { groupId: 'g' }],
    },
  ],
  Producer: [
    (client) => client.producer(),
    {
      ...sink,
      beginTransaction: [],
      close: [closing],
      flush: [],
      initTransactions: [],
      ready: [],
      transaction: [handler],
    },
  ],
  Transaction: [
    (client) => client.producer({ transactionalId: 'x' }).beginTransaction(),
    { ...sink, abort: [], commit: [], sendOffsets: [offsets, member] },
  ],
  PartitionConsumer: [
    (client) => client.partitionConsumer({ groupId: 'g' }),
    {
      ...reading,
      assign: [[{ ...partition, offset: 0n, leaderEpoch: 0 }]],
      close: [],
      commit: [offsets, member],
      committed: [partitions, { requireStable: true }],
      endOffset: [partition],
      poll: [closing],
      positions: [],
      seek: [partition, 0n, 0],
      unassign: [partitions],
    },
  ],
  GroupConsumer: [
    (client) => client.consumer({ groupId: 'g' }),
    {
      ...reading,
      batches: [['t'], start],
      close: [closing],
      commit: [offsets],
      process: [['t'], handler, { concurrency: 1 }],
      release: [partitions],
      requestRejoin: [],
      seek: [partition, 0n],
      subscribe: [['t'], start],
      transform: [['t'], { producer: { initTransactions: handler } }, handler],
    },
  ],
  GroupMembership: [
    (client) => client.groupMembership({ groupId: 'g' }, protocol as never),
    { close: [closing], requestRejoin: [], run: [], stop: [] },
  ],
  Queue: [
    (client) => client.queue('g'),
    { close: [closing], process: [['t'], handler, { concurrency: 1 }] },
  ],
  Admin: [
    ({ admin }) => admin,
    {
      alterTopicConfigs: ['t', { 'retention.ms': '1' }, validateOnly],
      applyRecordDeletion: [
        { topic: 't', topicId: 'id', partitions: [{ partition: 0, start: 0n, before: 1n }] },
      ],
      availableEndOffsets: [[topicView]],
      availableStartOffsets: [[topicView]],
      availableOffsets: [topicView],
      createPartitions: ['t', 2, validateOnly],
      createTopic: ['t', { partitions: 1, assignments: [{ partition: 0, replicas: [1] }] }],
      deleteRecords: ['t', new Map([[0, 1n]]), validateOnly],
      deleteTopic: ['t'],
      describeTopic: ['t'],
      describeTopicConfigs: ['t'],
      findTopic: ['t'],
      knownOffsets: [topicView],
      listTopics: [],
      offsets: [topicView],
      planRecordDeletion: ['t', { before: 1n, partitions: [0] }],
    },
  ],
  AclAdmin: [
    ({ admin }) => admin.acls,
    {
      check: [{ ...access, groups: ['Group:admins'] }],
      clusterOperations: [],
      create: [[acl]],
      delete: [[acl]],
      list: [acl],
      mayReadGroup: ['g'],
      topicOperations: [['t']],
    },
  ],
  ClusterAdmin: [
    ({ admin }) => admin.cluster,
    {
      addVoter: [voter, [{ listener: 'CONTROLLER', host: 'h', port: 1 }]],
      damagedLogs: [1],
      demoteBroker: [1],
      describe: [{ symptoms: true }],
      events: [{ follow: true }],
      features: [1],
      logDirectories: [1],
      quorum: [],
      reinstateBroker: [1],
      removeVoter: [voter],
      restore: [validateOnly],
      transferLeader: [1],
      unreachableBrokers: [{ brokers: [{ nodeId: 1 }] }],
      unregisterBroker: [1],
      updateFeatures: [[{ feature: 'f', level: 1, kind: 'upgrade' }], validateOnly],
    },
  ],
  ConfigAdmin: [
    ({ admin }) => admin.configs,
    {
      alter: [resource, { 'retention.ms': '1' }, validateOnly],
      describe: [resource, ['retention.ms']],
      list: ['group'],
    },
  ],
  GroupAdmin: [
    ({ admin }) => admin.groups,
    {
      commit: ['g', offsets],
      delete: ['g', dryRun],
      deleteOffsets: ['g', partitions],
      describe: ['g'],
      lag: ['g'],
      lagOf: [{ groupId: 'g', type: 'classic', members: [{ assigned: partitions }] }],
      list: [],
      offsets: ['g', { requireStable: true }],
      removeMembers: ['g', [{ memberId: 'm', instanceId: 'i' }]],
      resetOffsets: ['g', reset, dryRun],
    },
  ],
  LogDirectoryAdmin: [
    ({ admin }) => admin.logDirectories,
    {
      cancelCordonAll: [1],
      cancelDrain: [1, '/data'],
      cordonAll: [1],
      drain: [1, '/data', { bytesPerSecond: 1 }],
      move: [1, [{ ...partition, path: '/data' }]],
    },
  ],
  PartitionAdmin: [
    ({ admin }) => admin.partitions,
    {
      elect: ['preferred', partitions],
      explain: [partition],
      list: [['t']],
      progress: [],
      reassign: [partition, [1]],
      reassignAll: [[{ ...partition, replicas: [1] }], 'reassign'],
      reassignments: [],
      withAdding: [[topicView]],
    },
  ],
  QueueAdmin: [
    ({ admin }) => admin.queues,
    {
      delete: ['g', dryRun],
      deleteOffsets: ['g', ['t']],
      describe: ['g'],
      failed: ['g', { from: 'dlq.g', limit: 1, includeRedriven: true }],
      list: [],
      redrive: ['g', { from: 'dlq.g', dryRun: true, skipMissing: true }],
      seek: ['g', reset, dryRun],
      setOffsets: ['g', offsets],
    },
  ],
  QuotaAdmin: [
    ({ admin }) => admin.quotas,
    {
      alter: [{ user: 'ada' }, { producer_byte_rate: 1 }, validateOnly],
      list: [{ user: 'ada' }],
      listAddresses: [],
    },
  ],
  StorageAdmin: [
    ({ admin }) => admin.storage,
    {
      erase: ['t', 'id'],
      listDeleted: ['t'],
      repair: [partition, { skip: [{ startOffset: 0n, endOffset: 1n }] }],
      replace: ['s3://bucket', validateOnly],
      status: ['t'],
      verify: ['t', { deep: true }],
    },
  ],
  TransactionAdmin: [
    ({ admin }) => admin.transactions,
    {
      abort: [partition, { producerId: 1n, producerEpoch: 0, coordinatorEpoch: 0 }],
      describe: ['x'],
      describeProducers: [partition],
      fenceProducers: [['x']],
      findProducer: [1n],
      list: [{ states: ['Ongoing'], producerIds: [1n] }],
    },
  ],
  UserAdmin: [
    ({ admin }) => admin.users,
    {
      delete: ['ada', { mechanisms: ['SCRAM-SHA-256'] }],
      find: ['ada'],
      list: [],
      setPassword: ['ada', 'secret', { iterations: 4096 }],
    },
  ],
}

/** The required parameters for which undefined has a meaning. */
const acceptsUndefined = ['PartitionAdmin.reassign replicas']

const wrongByType: Record<string, unknown[]> = {
  string: [7, true, {}],
  number: ['1', Number.NaN, 1n],
  bigint: [1, '1', 1n << 64n],
  boolean: ['true', 1],
  function: ['f', {}],
  object: [7, true],
}

/** Copies of `value` in which one element or field, at any depth, has a wrong type. */
function wrongParts(value: object): unknown[] {
  if (value instanceof Map)
    return wrongParts([...value][0]!).map((entry) => new Map([entry as [unknown, unknown]]))
  return Object.entries(value).flatMap(([key, part]) =>
    [...wrongByType[typeof part]!, ...(typeof part === 'object' ? wrongParts(part) : [])].map(
      (wrong) =>
        Array.isArray(value) ? value.with(Number(key), wrong) : { ...value, [key]: wrong },
    ),
  )
}

/** Returns the error of a call, or of the first step of its iteration. */
async function errorOf(name: string, args: unknown): Promise<unknown> {
  const [owner, method] = name.split('.') as [string, string]
  const broker = new ScriptedBroker()
  const client = broker.client({ retryTimeoutMs: 0 })
  const call = async () => {
    const target = Object(await classes[owner]![0](client))
    const result = await Reflect.apply(target[method], target, args as unknown[])
    await Object(result).next?.()
  }
  try {
    return await broker.clock.drive(call(), 100).catch((error: unknown) => error)
  } finally {
    await client.destroy()
  }
}

const argumentError = /^.+ must be .+, got .|^\w+\(.*\) takes .+, got \d+$/

async function isRejected(name: string, args: unknown): Promise<boolean> {
  const error = await errorOf(name, args)
  return NaruError.is(error, 'NARU_INVALID') && argumentError.test(error.message)
}

const calls = Object.entries(classes).flatMap(([owner, [, methods]]) =>
  Object.entries(methods).map(([method, args]) => [`${owner}.${method}`, args] as const),
)

it('has valid arguments for every parameter of every public method', () => {
  const counts = (entries: Iterable<readonly [string, readonly unknown[]]>) =>
    Object.fromEntries([...entries].map(([name, { length }]) => [name, length]))
  expect(counts(calls)).toEqual(counts(declared))
})

it.each(calls)('%s rejects wrong, missing and surplus arguments', async (name, valid) => {
  expect(await isRejected(name, valid)).toBe(false)
  const missing = declared
    .get(name)!
    .flatMap((parameter, index) =>
      parameter.endsWith('?') || acceptsUndefined.includes(`${name} ${parameter}`)
        ? []
        : [valid.with(index, undefined)],
    )
  const accepted: string[] = []
  for (const args of [...wrongParts(valid), ...missing, [...valid, dryRun]]) {
    if (!(await isRejected(name, args)))
      accepted.push(
        `${inspect(args, { depth: 5, breakLength: Infinity })}: ${await errorOf(name, args)}`,
      )
  }
  expect(accepted).toEqual([])
})

describe('messages', () => {
  const negative = [...offsets, { ...partition, offset: -1n }]

  it.each([
    ['PartitionConsumer.commit', [negative]],
    ['GroupConsumer.commit', [negative]],
    ['Transaction.sendOffsets', [negative, 'g']],
    ['GroupAdmin.commit', ['g', negative]],
    ['QueueAdmin.setOffsets', ['g', negative]],
  ])('%s names a negative offset', async (name, args) => {
    expect(await errorOf(name, args)).toMatchObject({
      code: 'NARU_INVALID',
      message: 'offsets[1].offset must be a 64-bit bigint >= 0, got -1n',
    })
  })

  it.each([
    ['Producer.send', [record, { acks: 0 }], 'send(record) takes at most 1 argument, got 2'],
    ['Transaction.commit', [offsets], 'commit() takes no arguments, got 1'],
    ['Admin.offsets', ['t'], 'topic must be { name, partitions }, got t'],
    ['ClusterAdmin.demoteBroker', [], 'nodeId must be a 32-bit integer, got undefined'],
    ['UserAdmin.setPassword', ['ada', 1234], 'password must be a string, got number'],
  ])('%s says what it expects', async (name, args, message) => {
    expect(await errorOf(name, args)).toMatchObject({ message })
  })
})

it('partitionForKey rejects a string, whose hash would not be that of its bytes', () => {
  expect(() => partitionForKey('ada' as never, 3)).toThrow('key must be a Buffer')
})
