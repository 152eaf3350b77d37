import type { Acl } from '@naru/client'
import { aclKey, quotaEntityKey, topicConfigKey } from '@naru/model'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { withChanges } from '../config-keys.ts'
import { exportFile } from '../file/export-file.ts'
import { ResourceFiles } from '../file/resource-files.ts'
import { sections } from '../sections.ts'
import type { Configs, Declaration, Observation, SchemaVersion, Topic } from '../state.ts'
import { type Change, isDestructive } from './change.ts'
import { serviceTopicsOf } from './ownership.ts'
import { plan } from './plan.ts'
import { findRegistrations } from './registrations.ts'
import { retentionKeys } from './retention.ts'

const defaults = Object.fromEntries(retentionKeys.map((key) => [key, topicConfigKey(key)!.default]))
const mapOf = <T>(record: Record<string, T>) => new Map(Object.entries(record))
const aclsOf = (...acls: Acl[]) => new Map(acls.map((acl) => [aclKey(acl), acl]))
const topic = (configs: Configs = {}): Topic => ({ partitions: 1, replicas: 1, configs })

function cluster(state: Partial<Observation> = {}): Observation {
  return {
    caller: { principal: 'User:me', isSuperUser: true, isAllowedByDefault: false },
    configuredPrincipals: [],
    clusterConfigs: {},
    brokerConfigs: mapOf({ 1: {}, 2: {} }),
    staticDefaults: mapOf({ 1: defaults, 2: defaults }),
    inherited: new Map(),
    hiddenTopics: [],
    serviceTopics: serviceTopicsOf([...(state.topics?.keys() ?? [])], ['naru-store-state']),
    registrations: [],
    passwordMatches: new Map(),
    changedKeys: new Map(),
    ...state,
  }
}

function declare(text: string): Declaration {
  const file = text.includes('apiVersion') ? text : `apiVersion: naru/v1\n${text}`
  const files = new ResourceFiles([{ name: 'f', text: file, read: () => '' }])
  expect(files.problems).toEqual([])
  return files.declaration
}

const titleOf = ({ action, kind, name }: Change) => `${action} ${kind} ${name}`.trim()
const titlesOf = (text: string, observed: Observation, options = {}) =>
  plan(declare(text), observed, options).changes.map(titleOf)

/** The effect of a change on the brokers' resources. */
function applied(state: Observation, { name, request }: Change): Observation {
  const put = <T>(map: ReadonlyMap<string, T> | undefined, key: string, value: T | undefined) =>
    new Map([...new Map(map).set(key, value as T)].filter(([, each]) => each !== undefined))
  const current = state.topics?.get(name) as Topic
  const withTopic = (value?: Topic) => ({ ...state, topics: put(state.topics, name, value) })
  switch (request.type) {
    case 'createTopic':
      return withTopic(request.topic)
    case 'deleteTopic':
      return withTopic()
    case 'alterConfigs': {
      const { resource, changes } = request
      if (resource.kind === 'topic')
        return withTopic({ ...current, configs: withChanges(current.configs, changes) })
      if (name === '')
        return { ...state, clusterConfigs: withChanges(state.clusterConfigs!, changes) }
      const section = `${resource.kind}Configs` as const
      const configs = withChanges(state[section]?.get(name) ?? {}, changes)
      return { ...state, [section]: put(state[section], name, configs) }
    }
    case 'createAcls':
      return { ...state, acls: aclsOf(...state.acls!.values(), ...request.acls) }
    case 'deleteAcls': {
      const kept = [...state.acls!.values()].filter((acl) => !request.acls.includes(acl))
      return { ...state, acls: aclsOf(...kept) }
    }
    case 'alterQuotas': {
      const key = quotaEntityKey(request.entity)
      const entries = Object.entries({ ...state.quotas?.get(key)?.values, ...request.changes })
      const values = entries.filter(([, value]) => value !== null)
      const quota = { entity: request.entity, values: Object.fromEntries(values) }
      return { ...state, quotas: put(state.quotas, key, values.length > 0 ? quota : undefined) }
    }
    default:
      throw new Error(`Unexpected ${request.type}`)
  }
}

describe('properties', () => {
  const plain = { noNullPrototype: true }
  const some = (model: Record<string, fc.Arbitrary<string>>) =>
    fc.record(model, { requiredKeys: [], ...plain }) as fc.Arbitrary<Configs>
  const limit = fc.constantFrom('-1', '1000', '5000', '9223372036854775807')
  const policy = fc.constantFrom('delete', 'compact', 'compact,delete', '')
  const own = some({ 'retention.ms': limit, 'retention.bytes': limit, 'cleanup.policy': policy })
  const shared = some({
    'log.retention.ms': limit,
    'log.retention.bytes': limit,
    'log.cleanup.policy': policy,
  })
  const awkward = fc.constantFrom('a', '1', '1.10', 'true', 'null', '~', '<<', 'a: #b', '*', 'x\ny')
  const acl = fc.record(
    {
      resourceType: fc.constantFrom('TOPIC', 'GROUP', 'TRANSACTIONAL_ID'),
      resourceName: awkward,
      patternType: fc.constantFrom('LITERAL', 'PREFIXED'),
      principal: fc.constantFrom('User:a', 'User:*'),
      host: fc.constantFrom('*', '::1'),
      operation: fc.constantFrom('READ', 'WRITE'),
      permission: fc.constantFrom('ALLOW', 'DENY'),
    },
    plain,
  )
  const quota = fc.record(
    {
      entity: fc.record(
        { user: fc.option(awkward), clientId: fc.constantFrom(undefined, null, '') },
        plain,
      ),
      values: fc.constantFrom({ producer_byte_rate: 1 }, { request_percentage: 0.5 }),
    },
    plain,
  )
  const clusters = fc
    .record({
      topics: fc.dictionary(fc.constantFrom('a', 'b', '1', '007', 'null'), own.map(topic)),
      groups: fc.dictionary(awkward, fc.constant({ 'share.delivery.count.limit': '3' })),
      configs: fc.tuple(shared, shared, shared),
      acls: fc.array(acl),
      quotas: fc.array(quota, { maxLength: 3 }),
    })
    .map(({ topics, groups, configs: [clusterConfigs, first, second], acls, quotas }) =>
      cluster({
        topics: mapOf(topics),
        groupConfigs: mapOf(groups),
        clusterConfigs,
        brokerConfigs: mapOf({ 1: first, 2: second }),
        acls: aclsOf(...acls),
        quotas: new Map(quotas.map((each) => [quotaEntityKey(each.entity), each])),
      }),
    )
  const exported = (state: Observation) => declare(exportFile(state, sections).text)

  it("warns of an omitted topic that may be a user's", () => {
    const names = ['_staging', '_schemas', '__consumer_offsets', '_naru-console-history', 'orders']
    const topics = new Map(names.map((name) => [name, topic()]))
    expect(exportFile(cluster({ topics }), sections).warnings).toEqual([
      'omitted these topics, whose names start with _: _staging',
    ])
  })

  it('omits the quotas and values that only Apache Kafka accepts', () => {
    const values = { controller_mutation_rate: 5 } as object
    const quotas = mapOf({
      ada: { entity: { user: 'ada' }, values: { ...values, producer_byte_rate: 9 } },
      bob: { entity: { user: 'bob' }, values },
    })
    const topics = mapOf({ tiny: { ...topic(), configs: { 'segment.bytes': '100' } } })
    const state = cluster({ quotas, topics })
    expect(exportFile(state, sections).warnings).toEqual([
      expect.stringContaining('omitted segment.bytes of topic tiny'),
      'omitted controller_mutation_rate of user=ada',
      'omitted controller_mutation_rate of user=bob',
    ])
    expect([...(exported(state).quotas?.values() ?? [])]).toEqual([
      { entity: { user: 'ada' }, values: { producer_byte_rate: 9 } },
    ])
  })

  it.each(['no', 'on', 'y', '1_000'])('exports %s as a string of YAML 1.1 too', (name) => {
    const { text } = exportFile(cluster({ topics: mapOf({ [name]: topic() }) }), sections)
    expect(text).toContain(`'${name}':`)
  })

  it('turns any cluster into the export of any other, and then plans nothing', async () => {
    const comparable = (state: Observation) => ({
      ...state,
      groupConfigs: new Map(
        [...state.groupConfigs!].filter(([, it]) => Object.keys(it).length > 0),
      ),
    })
    const property = fc.property(clusters, clusters, (source, target) => {
      const declared = exported(source)
      const { changes, problems } = plan(declared, target, { prune: true })
      const result = changes.reduce(applied, target)
      expect(problems).toEqual([])
      expect(comparable(result)).toEqual(comparable(source))
      expect(plan(declared, result, { prune: true }).changes).toEqual([])
      const unpruned = plan(declared, target, {}).changes.filter(({ kind }) => kind !== 'ACLs')
      expect(unpruned.map(({ action }) => action)).not.toContain('delete')
    })
    await fc.assert(property)
  })

  it('reports every step at which a topic keeps less than before', async () => {
    const keptBy = (state: Observation, name: string) =>
      ['1', '2'].flatMap((id) => {
        const value = (key: string) =>
          state.topics?.get(name)?.configs[key] ??
          state.brokerConfigs?.get(id)?.[`log.${key}`] ??
          state.clusterConfigs?.[`log.${key}`] ??
          (defaults[key] as string)
        const deletes = value('cleanup.policy').includes('delete')
        const limits = ['retention.ms', 'retention.bytes'].map((key) =>
          deletes && value(key) !== '-1' ? Number(value(key)) : Infinity,
        )
        const exists = Number(state.topics?.has(name))
        return [exists, ...limits, Number(!value('cleanup.policy').includes('compact'))]
      })
    const property = fc.property(clusters, clusters, fc.boolean(), (source, start, prune) => {
      let state = start
      const [reported, reduced] = [new Set<string>(), new Set<string>()]
      for (const change of plan(exported(source), start, { prune }).changes) {
        state = applied(state, change)
        for (const loss of change.losses ?? []) reported.add(loss.topic)
        for (const name of start.topics!.keys()) {
          const before = keptBy(start, name)
          if (keptBy(state, name).some((kept, index) => kept < before[index]!)) reduced.add(name)
        }
        expect(reported).toEqual(reduced)
      }
    })
    await fc.assert(property)
  })
})

describe('configs', () => {
  const lossesOf = (text: string, observed: Observation) =>
    plan(declare(text), observed, {}).changes.flatMap(({ losses = [] }) => losses)
  const tiered = { 'remote.storage.enable': 'true' }

  it.each<[Configs, string, string | undefined]>([
    [{ 'retention.ms': '-1' }, '', 'retention shrinks from unlimited to 7d'],
    [{ 'retention.ms': '1000' }, '', undefined],
    [{}, 'retention.bytes: 1GiB', 'from unlimited to 1.0 GiB per partition'],
    [{ 'cleanup.policy': 'compact' }, 'cleanup.policy: compact, retention.ms: 1', undefined],
    [
      { 'cleanup.policy': 'compact' },
      'cleanup.policy: compact, delete.retention.ms: 1s',
      'tombstones',
    ],
    [{}, 'cleanup.policy: compact', 'only the last record'],
    [tiered, 'remote.storage.enable: false', 'object store'],
    [tiered, 'local.retention.ms: 1h', 'drop uploaded records after 1h'],
    [{}, 'local.retention.ms: 1h', undefined],
  ])('from %j to { %s } loses: %s', (before, after, reason) => {
    const observed = cluster({ topics: mapOf({ a: topic(before) }) })
    expect(lossesOf(`topics: { a: { configs: { ${after} } } }`, observed)).toMatchObject(
      reason === undefined ? [] : [{ reason: expect.stringContaining(reason) }],
    )
  })

  it('assumes the worst of a default or a topic that the caller may not read', () => {
    const topics = mapOf({ a: topic({ 'retention.ms': '1' }) })
    const narrow = cluster({ topics, staticDefaults: new Map(), inherited: mapOf({ a: {} }) })
    expect(lossesOf('topics: { a: {} }', narrow)).toHaveLength(1)
    const hiding = cluster({ topics, hiddenTopics: ['b'] })
    expect(lossesOf('clusterConfigs: { log.retention.ms: 1 }', hiding)).toMatchObject([
      { topic: 'b' },
    ])
  })

  it.each<[Configs, Configs]>([
    [{}, { 'log.cleaner.delete.retention.ms': '1' }],
    [{ 'log.cleaner.min.compaction.lag.ms': '1000' }, { 'log.cleaner.min.compaction.lag.ms': '0' }],
    [{}, { 'log.local.retention.ms': '1' }],
    [{ 'log.cleanup.policy': 'compact' }, { 'log.retention.ms': '1' }],
    [{ 'log.cleanup.policy': '', 'log.retention.ms': '-1' }, { 'log.cleanup.policy': 'delete' }],
  ])('assumes that a hidden topic loses records if the defaults %j gain %j', (before, changes) => {
    const between = (from: Configs, to: Configs) =>
      lossesOf(
        `clusterConfigs: ${JSON.stringify(to)}`,
        cluster({ clusterConfigs: from, hiddenTopics: ['b'] }),
      )
    expect(between(before, { ...before, ...changes })).toMatchObject([{ topic: 'b' }])
    expect(between({ ...before, ...changes }, before)).toEqual([])
  })

  it('moves a retention between a topic and the default without a loss in passing', () => {
    const pinned =
      'clusterConfigs: { log.retention.ms: 1 }\ntopics: { a: { configs: { retention.ms: 7d } } }'
    const inheriting = cluster({ topics: mapOf({ a: topic() }) })
    expect(titlesOf(pinned, inheriting)).toEqual([
      'update topic configs a',
      'update cluster configs',
    ])
    expect(lossesOf(pinned, inheriting)).toEqual([])
    const released = 'clusterConfigs: { log.retention.ms: -1 }\ntopics: { a: {} }'
    const overriding = cluster({ topics: mapOf({ a: topic({ 'retention.ms': '-1' }) }) })
    expect(titlesOf(released, overriding)).toEqual([
      'update cluster configs',
      'update topic configs a',
    ])
    expect(lossesOf(released, overriding)).toEqual([])
  })

  it('sees no drift in another spelling, or in what the cluster has set', () => {
    const configs = {
      'cleanup.policy': 'compact,delete',
      'min.cleanable.dirty.ratio': '0.50',
      'retention.ms': '86400000',
      'local.retention.ms': '-2',
      'leader.replication.throttled.replicas': '*',
      ...tiered,
    }
    const groupConfigs = mapOf({
      q: { 'naru.share.defaults': 'queue', 'naru.share.paused': 'true' },
    })
    const text = `groupConfigs: {}\ntopics: { a: { configs: { retention.ms: 1d, min.cleanable.dirty.ratio: .5, cleanup.policy: 'delete, compact' } } }`
    const observed = cluster({ topics: mapOf({ a: topic(configs) }), groupConfigs })
    expect(titlesOf(text, observed, { prune: true })).toEqual([])
  })

  it('rejects fewer partitions, another replication factor and an unknown broker', () => {
    const observed = cluster({ topics: mapOf({ a: { ...topic(), partitions: 2 } }) })
    const declared = declare(
      'topics: { a: { partitions: 1, replicas: 3 } }\nbrokerConfigs: { 9: {} }',
    )
    expect(plan(declared, observed, {}).problems.map(({ message }) => message)).toEqual([
      expect.stringContaining('naru topic set-replicas a 3'),
      expect.stringContaining('partitions of a must be >= 2, got 1'),
      'Broker 9 is not running',
    ])
  })
})

describe('access', () => {
  const onCluster = (principal: string): Acl => ({
    resourceType: 'CLUSTER',
    resourceName: 'kafka-cluster',
    patternType: 'LITERAL',
    principal,
    host: '*',
    operation: 'ALL',
    permission: 'ALLOW',
  })
  const caller = { principal: 'User:me', isSuperUser: false, isAllowedByDefault: true }
  const user = { mechanisms: ['SCRAM-SHA-256', 'SCRAM-SHA-512'], iterations: 4_096 } as const

  it("prunes neither the platform's resources, nor the caller's, nor another section", () => {
    const names = ['__consumer_offsets', '_schemas', 'connect-offsets', 'state', 'app-x-changelog']
    const observed = cluster({
      topics: new Map([...names, 'cdc.a', 'old'].map((name) => [name, topic()])),
      users: mapOf({ me: user, 'naru-sql': user, old: user }),
      acls: aclsOf(onCluster('User:me'), onCluster('User:naru-sql')),
      connectors: mapOf({ c: { config: {} } }),
    })
    const text = 'topics: {}\nunmanagedTopics: [cdc.*]\nusers: {}\nacls: []'
    expect(titlesOf(text, observed, { prune: true })).toEqual([
      'delete topic old',
      'delete user old',
    ])
  })

  it('neither prunes a protected topic, nor ends a protection that the file omits', () => {
    const guarded = { ...topic(), configs: { 'naru.protected': 'true' } }
    const observed = cluster({ topics: mapOf({ listed: guarded, unlisted: guarded }) })
    expect(titlesOf('topics: { listed: {} }', observed, { prune: true })).toEqual([])
  })

  it('keeps the users of brokers and the super users', () => {
    const users = mapOf({ broker: user, root: user, old: user })
    const observed = cluster({ users, configuredPrincipals: ['User:root'] })
    const { changes, warnings } = plan(declare('users: {}'), observed, { prune: true })
    expect(changes.map(titleOf)).toEqual(['delete user old'])
    expect(warnings).toEqual([
      expect.stringContaining('kept user broker'),
      expect.stringContaining('kept user root'),
    ])
  })

  it.each([
    ["principal: 'User:a', host: 10.0.0.0/8", 'host must be one IP address or *, got 10.0.0.0/8'],
    ["principal: 'User:a', host: a.example", 'host must be one IP address or *, got a.example'],
    ["principal: 'user:a'", 'principal must be written User:a, got user:a'],
    ["principal: 'User: a'", 'principal must be written User:a, got User: a'],
  ])('rejects a denial that no client matches: %s', (fields, message) => {
    const text = `acls: [{ ${fields}, permission: DENY, operations: [READ], topics: [t] }]`
    const { problems } = plan(declare(text), cluster({ acls: aclsOf() }), {})
    expect(problems).toMatchObject([{ message }])
  })

  it.each([
    [
      'a denial',
      [onCluster('User:me')],
      "[{ principal: 'User:*', permission: DENY, operations: [ALTER], cluster: true }]",
    ],
    [
      'the first ACL of an open cluster',
      [],
      '[{ principal: User:a, operations: [ALL], cluster: true }]',
    ],
    ['pruning a wildcard', [onCluster('User:*'), onCluster('User:naru-sql')], '[]'],
  ])('rejects locking the caller out by %s', (_, acls, text) => {
    const observed = cluster({ caller, acls: aclsOf(...acls) })
    expect(plan(declare(`acls: ${text}`), observed, { prune: true }).problems).toMatchObject([
      { message: expect.stringContaining('from you, User:me') },
    ])
    const unknown = { ...observed, caller: { ...caller, principal: undefined } }
    const { changes } = plan(declare(`acls: ${text}`), unknown, { prune: true })
    expect(changes.filter(({ caution }) => caution === undefined)).toEqual([])
  })

  it.each([
    ['broker', true],
    ['naru-sql', true],
    ['alice', false],
  ])('asks before it changes the password of %s: %s', (name, asks) => {
    const declared = declare(`users: { ${name}: { password: '\${secret:A}' } }`)
    const observed = cluster({
      users: mapOf({ [name]: user }),
      passwordMatches: mapOf({ [name]: false }),
    })
    expect(plan(declared, observed, {}).changes.map(isDestructive)).toEqual([asks])
  })

  it('deletes an omitted mechanism, unless the caller or the platform may need it', () => {
    const names = ['alice', 'me', 'broker', 'naru-sql']
    const text = `users: { ${names.map((name) => `${name}: { mechanisms: [SCRAM-SHA-512] }`)} }`
    const observed = cluster({ users: new Map(names.map((name) => [name, user])) })
    const { changes, warnings } = plan(declare(text), observed, {})
    expect(changes).toMatchObject([{ action: 'delete', name: 'alice', details: ['SCRAM-SHA-256'] }])
    expect(warnings).toEqual(names.slice(1).map((name) => expect.stringContaining(`user ${name},`)))
  })

  it("changes the caller's own password last, for every mechanism that it has", () => {
    const text = `users: { me: { password: '\${secret:A}', mechanisms: [SCRAM-SHA-512] } }
quotas: [{ user: me, producer_byte_rate: 1 }]`
    const observed = cluster({ users: mapOf({ me: user }), passwordMatches: mapOf({ me: false }) })
    expect(plan(declare(text), observed, { prune: true }).changes).toMatchObject([
      { kind: 'quota' },
      { kind: 'user', request: { user: { mechanisms: user.mechanisms } } },
    ])
  })
})

describe('connectors', () => {
  const config = { 'connector.class': 'X', 'tasks.max': '1', pin: '[hidden]', url: 'https://h/old' }
  const connectors = mapOf({ c: { config, state: 'running' as const } })
  const text = `connectors: { c: { state: paused, config: { connector.class: X, tasks.max: 2, pin: literal, url: 'https://h/new' } } }`

  it('pauses before it configures, and shows no value that may be a secret', () => {
    const changedKeys = mapOf({ c: ['tasks.max', 'pin', 'url'] })
    const { changes } = plan(declare(text), cluster({ connectors, changedKeys }), {})
    expect(changes.map(({ details }) => details)).toEqual([
      ['state: running → paused'],
      ['tasks.max: 1 → 2', 'pin: changed', 'url: changed'],
    ])
  })

  it('does not show a stored value, which may have come from a secret', () => {
    const stored = mapOf({ c: { config: { 'connector.class': 'X', salt: 'hunter2' } } })
    const declared = declare('connectors: { c: { config: { connector.class: X, salt: none } } }')
    expect(plan(declared, cluster({ connectors: stored }), {}).changes).toMatchObject([
      { details: ['salt: changed to none'] },
    ])
  })

  it('warns of the secrets that a worker does not compare', () => {
    const { changes, warnings } = plan(declare(text), cluster({ connectors }), {})
    expect(changes[1]?.details).toEqual(['tasks.max: 1 → 2', 'url: changed'])
    expect(warnings).toEqual([expect.stringContaining('did not compare pin of connector c')])
  })

  it('exports references for secrets, also from a worker that hides none', () => {
    const secret = {
      'connector.class': 'X',
      'db.password': 'hunter2',
      'db.url': 'jdbc:postgresql://app:hunter2@db/shop?password=hunter2',
      hook: 'https://hooks.example.com/hunter2',
      git: 'ssh://hunter2@host',
      token: `\${env:TOKEN}`,
    }
    const { text } = exportFile(cluster({ connectors: mapOf({ c: { config: secret } }) }), sections)
    expect(text).not.toContain('hunter2')
    expect(declare(text).connectors?.get('c')?.config).toMatchObject({
      'db.url': `jdbc:postgresql://app:\${secret:CONNECTOR_C_DB_URL}@db/shop?password=\${secret:CONNECTOR_C_DB_URL_2}`,
      token: secret.token,
    })
  })
})

describe('schemas', () => {
  const record = (name: string, type: string) =>
    JSON.stringify({ type: 'record', name, fields: [{ name: 'f', type }] })
  const stored = (version: number, schema: string, references: SchemaVersion['references'] = []) =>
    ({
      version,
      schemaType: 'AVRO',
      schema,
      references,
      metadata: undefined,
      ruleSet: undefined,
    }) as const
  const subject = (...versions: SchemaVersion[]) => ({ config: {}, versions })
  const toMoney = (version?: number) => [{ name: 'Money', subject: 'money', version }]
  const [int, long, order] = [
    record('Money', 'int'),
    record('Money', 'long'),
    record('Order', 'Money'),
  ]

  async function planSchemas(entries: object, existing = {}, options = {}) {
    const declared = declare(JSON.stringify({ apiVersion: 'naru/v1', schemas: entries }))
    const subjects = mapOf<ReturnType<typeof subject>>(existing)
    const lastVersions = new Map(
      [...subjects].map(([name, it]) => [name, it.versions.at(-1)!.version!]),
    )
    const registry = { subjects, lastVersions, lookup: async () => undefined }
    const { registrations, problems } = await findRegistrations(declared.schemas!, registry)
    const result = plan(declared, cluster({ schemas: subjects, registrations }), options)
    return { ...result, messages: [...problems, ...result.problems].map(({ message }) => message) }
  }

  it('registers references first, with the numbers that they get', async () => {
    const { changes, messages } = await planSchemas({
      order: { versions: [{ schema: order, references: toMoney(7) }] },
      money: {
        versions: [
          { version: 3, schema: int },
          { version: 7, schema: long },
        ],
      },
    })
    expect(messages).toEqual([])
    expect(changes.map(({ request }) => request)).toMatchObject([
      { registration: { subject: 'money', version: 1 } },
      { registration: { subject: 'money', version: 2 } },
      { registration: { subject: 'order', schema: { references: toMoney(2) } } },
    ])
  })

  it.each([
    ['Incompatible with version 1', [{ schema: long }, { schema: int }], {}],
    ['Invalid schema', [{ schema: order }], {}],
    ['repeats version 1', [{ schema: int }, { schema: ` ${int}` }], {}],
    ['form a cycle', [{ schema: order, references: toMoney() }], {}],
    ['add it at the end', [{ schema: long }, { schema: int }], { money: subject(stored(1, int)) }],
  ])('rejects a subject with: %s', async (message, versions, existing) => {
    const { messages } = await planSchemas({ money: { versions } }, existing)
    expect(messages).toEqual([expect.stringContaining(message)])
  })

  it('warns of an omitted setting or contract that stays in force', async () => {
    const observed = cluster({ registry: { compatibility: 'NONE', normalize: false } })
    expect(plan(declare('registry: {}'), observed, {}).warnings).toEqual([
      expect.stringContaining('kept compatibility: NONE'),
    ])
    const money = subject({ ...stored(1, int), metadata: { properties: { owner: 'shop' } } })
    const { warnings } = await planSchemas({ money: { versions: [{ schema: long }] } }, { money })
    expect(warnings).toEqual([expect.stringContaining('kept the metadata of money')])
  })

  it('prunes referrers first, and keeps earlier versions and what is referenced', async () => {
    const existing = {
      money: subject(stored(1, int), stored(2, long)),
      order: subject(stored(1, order, toMoney(2))),
    }
    const prune = (entries: object) => planSchemas(entries, existing, { prune: true })
    expect((await prune({})).changes.map(({ name }) => name)).toEqual(['order', 'money', 'money'])
    const current = await prune({ money: { versions: [{ schema: long }] } })
    expect(current.changes.map(titleOf)).toEqual(['delete schema order'])
    expect((await prune({ order: {} })).messages).toEqual([
      expect.stringContaining('Cannot prune version 2 of money'),
    ])
  })
})
