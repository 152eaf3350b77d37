// Sends every Kafka API to Naru and to Apache Kafka as users with different ACLs, and compares what
// each denies. The requests are generated, so a new API is covered automatically.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Acl, AclOperation, Client } from '@naru/client'
import { kafkaErrorByCode, zeroTopicId } from '@naru/model'
import { type Api, apis } from '@naru/protocol'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import {
  allow,
  basicAuth,
  clientProperties,
  connectAs,
  startAclBroker,
  startAclKafka,
  superUser,
} from '../../support/acl-broker.ts'
import { useAdminTools } from '../../support/admin-tools.ts'
import { eventually } from '../../support/eventually.ts'
import { hasJavaTools } from '../../support/java-tools.ts'
import { batch } from '../../support/requests.ts'
import { sampleRequest, type Target } from '../../support/sample-requests.ts'
import type { SecuredBroker } from '../../support/secured-broker.ts'
import { ServiceProcess } from '../../support/service-process.ts'
import { WireClient } from '../../support/wire-client.ts'

const adminTool = useAdminTools()

const common: AclOperation[] = ['DESCRIBE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS', 'ALL']
const operations: [Acl['resourceType'], AclOperation[]][] = [
  ['TOPIC', [...common, 'READ', 'WRITE', 'CREATE', 'DELETE', 'ALTER']],
  ['GROUP', [...common, 'READ', 'DELETE']],
  ['TRANSACTIONAL_ID', ['DESCRIBE', 'WRITE']],
  ['CLUSTER', [...common, 'CREATE', 'ALTER', 'CLUSTER_ACTION', 'IDEMPOTENT_WRITE']],
]
const grant = (user: string, operation: AclOperation, type: Acl['resourceType']) =>
  type === 'CLUSTER'
    ? allow(user, operation, type)
    : { ...allow(user, operation, type, 'open'), patternType: 'PREFIXED' as const }

/** Each user has one operation, or all on some types of resources. None has any on `hidden`. */
const acls: Acl[] = [
  ...operations.flatMap(([type, all]) =>
    all.map((operation) => grant(`${type}_${operation}`, operation, type)),
  ),
  ...(['GROUP', 'TRANSACTIONAL_ID'] as const).map((type) => grant('member', 'ALL', type)),
  ...operations.map(([type]) => grant('owner', 'ALL', type)),
  ...operations.map(([type]) => grant('banned', 'ALL', type)),
  ...operations.map(([type]): Acl => ({ ...grant('banned', 'ALL', type), permission: 'DENY' })),
]
const users = ['guest', ...new Set(acls.map(({ principal }) => principal.slice('User:'.length)))]

/** Part of logging in. */
const loginApis = ['SaslHandshake', 'SaslAuthenticate']
/** Need no permission, or return only what the caller may see. */
const unrestrictedApis = ['ApiVersions', 'DescribeCluster', 'ListGroups', 'ListTransactions']

interface Variant {
  readonly api: Api<unknown, unknown>
  readonly label: string
  /** Replace top-level fields. */
  readonly fields?: object
  /** Replace fields at any depth. */
  readonly values?: Target['values']
  /** Defaults to `open` and `hidden`, which exist. */
  readonly names?: readonly string[]
}

const variant = (api: object, label: string, rest: Omit<Variant, 'api' | 'label'> = {}) =>
  ({ api, label, ...rest }) as Variant
const missing = { names: ['open-missing', 'hidden-missing'] }
const resource = (resourceType: number, resourceName: string) => ({
  fields: { resources: [{ resourceType, resourceName, configurationKeys: null, configs: [] }] },
})
const allOffsets = { groupId: 'open', topics: null, memberId: null, memberEpoch: -1 }

/** APIs that would change what later requests find, if they named existing resources. */
const destructiveApis = ['DeleteTopics', 'DeleteGroups', 'CreateTopics']
const variants: Variant[] = [
  ...Object.values(apis)
    .filter(({ name }) => !loginApis.includes(name))
    .map((api) =>
      variant(api, 'named resources', destructiveApis.includes(api.name) ? missing : {}),
    ),
  variant(apis.produce, 'no transaction', {
    fields: { transactionalId: null },
    values: { records: batch(['value']) },
  }),
  variant(apis.initProducerId, 'no transaction', { fields: { transactionalId: null } }),
  variant(apis.metadata, 'missing topics', missing),
  variant(apis.metadata, 'all topics', { fields: { topics: null } }),
  variant(apis.describeTopicPartitions, 'all topics', { fields: { topics: [] } }),
  variant(apis.offsetFetch, 'all topics', { fields: { topics: null, groups: [allOffsets] } }),
  variant(apis.describeShareGroupOffsets, 'all topics', {
    fields: { groups: [{ groupId: 'open', topics: null }] },
  }),
  variant(apis.shareGroupHeartbeat, 'a new member', {
    fields: { groupId: 'open-share', memberEpoch: 0 },
  }),
  variant(apis.shareGroupDescribe, 'a share group', { fields: { groupIds: ['open-share'] } }),
  ...[apis.alterShareGroupOffsets, apis.deleteShareGroupOffsets].map((api) =>
    variant(api, 'an empty share group', { fields: { groupId: 'open-empty' } }),
  ),
  variant(apis.findCoordinator, 'transactions', { fields: { keyType: 1 } }),
  variant(apis.listGroups, 'all', { fields: { statesFilter: [], typesFilter: [] } }),
  variant(apis.listTransactions, 'all', {
    fields: {
      stateFilters: [],
      producerIdFilters: [],
      durationFilter: -1n,
      transactionalIdPattern: null,
    },
  }),
  ...[apis.describeConfigs, apis.incrementalAlterConfigs].flatMap((api) => [
    variant(api, 'a broker', resource(4, '')),
    variant(api, 'a group', resource(32, 'open')),
  ]),
]

/** A broker with the ACLs and resources of this test, and a connection for each user. */
class Subject {
  readonly #bootstrap: string
  readonly #resources: AsyncDisposableStack
  readonly #connections = new Map<string, WireClient>()
  readonly #topicIds = new Map<string, string>()

  constructor(bootstrap: string, resources: AsyncDisposableStack) {
    this.#bootstrap = bootstrap
    this.#resources = resources
  }

  async populate(): Promise<Client> {
    const root = await eventually('the broker accepts logins', () =>
      connectAs(superUser, this.#bootstrap).catch(() => undefined),
    )
    this.#resources.use(root)
    await root.admin.acls.create(acls)
    for (const name of ['open', 'hidden']) {
      await root.admin.createTopic(name, { partitions: 1 })
      this.#topicIds.set(name, (await root.admin.describeTopic(name)).topicId)
    }
    for (const name of ['open', 'hidden']) {
      await root.producer({ transactionalId: name }).transaction(async (transaction) => {
        await transaction.send({ topic: name, value: 'value' })
      })
      await using consumer = root.partitionConsumer({ groupId: name })
      await consumer.commit(
        ['open', 'hidden'].map((topic) => ({ topic, partition: 0, offset: 0n })),
      )
    }
    return root
  }

  /** An undefined user does not log in. */
  async send(user: string | undefined, version: number, { api, fields, values, names }: Variant) {
    // Metadata and DeleteTopics take either a name or an id.
    const takesEither = ['Metadata', 'DeleteTopics'].includes(api.name)
    const targets = (names ?? ['open', 'hidden']).map(
      (name): Target => ({
        name,
        values,
        topicId: (!takesEither && this.#topicIds.get(name)) || zeroTopicId,
      }),
    )
    const request = { ...sampleRequest(api, version, targets), ...fields }
    const response = await (await this.#connectionOf(user)).request(api, version, request)
    if (typeof response !== 'string') return [...new Set(this.#outcomes(response, ''))].sort()
    this.#connections.delete(user ?? '')
    return [response]
  }

  useTopicIdsOf(other: Subject): this {
    for (const [name, topicId] of other.#topicIds) this.#topicIds.set(name, topicId)
    return this
  }

  /** The denials, the authorized operations and the disclosed names in a response. */
  *#outcomes(value: unknown, parent: string): Iterable<string> {
    if (typeof value !== 'object' || value === null) return
    const fields = value as Record<string, unknown>
    const byId = [...this.#topicIds].find(([, topicId]) => topicId === fields['topicId'])?.[0]
    const named = [
      'name',
      'topic',
      'topicName',
      'groupId',
      'key',
      'resourceName',
      'transactionalId',
    ].map((key) => fields[key])
    const own = [byId, ...named].find((name) => /^(open|hidden)/.test(`${name}`))
    const name = (own as string | undefined) ?? parent
    if (own !== undefined) yield `${own} is mentioned`
    for (const [key, field] of Object.entries(fields)) {
      if (/authorizedOperations$/i.test(key) && field !== omitted) yield `${name} ${key}=${field}`
      else if (!/errorCode$/i.test(key)) yield* this.#outcomes(field, name)
      else if (isDenial(field)) yield `${name} ${kafkaErrorByCode(field as number).name}`
    }
  }

  async #connectionOf(user = ''): Promise<WireClient> {
    const existing = this.#connections.get(user)
    if (existing !== undefined) return existing
    const connection = this.#resources.use(new WireClient(this.#bootstrap))
    this.#connections.set(user, connection)
    if (user === '') return connection
    await connection.request(apis.saslHandshake, 1, { mechanism: 'PLAIN' })
    const authBytes = Buffer.from(`\0${user}\0${user}-secret`)
    expect(await connection.request(apis.saslAuthenticate, 1, { authBytes })).toMatchObject({
      errorCode: 0,
    })
    return connection
  }
}

const omitted = -(2 ** 31)
const isDenial = (code: unknown) =>
  kafkaErrorByCode(code as number).name.endsWith('AUTHORIZATION_FAILED')
const denialsIn = (outcomes: readonly string[]) =>
  outcomes.filter((outcome) => outcome.endsWith('_FAILED'))
const versionsOf = ({ api, label }: Variant) =>
  label === 'named resources' ? [...new Set([api.minVersion, api.maxVersion])] : [api.maxVersion]

const resources = new AsyncDisposableStack()
let broker: SecuredBroker
let naru: Subject
let root: Client

beforeAll(async () => {
  broker = resources.use(await startAclBroker(users))
  naru = new Subject(broker.addresses.SASL_PLAINTEXT, resources)
  root = await naru.populate()
})
afterAll(() => resources.disposeAsync())

describe('every Kafka API has a rule', () => {
  let anonymous: Subject
  beforeAll(() => {
    anonymous = new Subject(broker.addresses.PLAINTEXT, resources).useTopicIdsOf(naru)
  })

  it.for(variants.filter(({ label }) => label === 'named resources'))(
    '$api.name',
    async (named) => {
      const { name, maxVersion } = named.api
      const denied = await naru.send('guest', maxVersion, named)
      expect(denialsIn(denied).length > 0).toBe(!unrestrictedApis.includes(name))
      expect(await anonymous.send(undefined, maxVersion, named)).toEqual(denied)
      if (name !== 'ApiVersions')
        expect(await naru.send(undefined, maxVersion, named)).toEqual(['closed'])
      const own = { ...named, names: [named.names?.[0] ?? 'open'] }
      expect(denialsIn(await naru.send('owner', maxVersion, own))).toEqual([])
    },
  )
})

describe.skipIf(!hasJavaTools())("compared with Apache Kafka's StandardAuthorizer", () => {
  let kafka: Subject
  let bootstrap: string
  beforeAll(async () => {
    bootstrap = resources.use(await startAclKafka(users)).bootstrap
    kafka = new Subject(bootstrap, resources)
    await kafka.populate()
  })

  it.for(variants)('denies $api.name with $label as Kafka does', async (each) => {
    const outcomesOn = async (subject: Subject) => {
      const outcomes: Record<string, string> = {}
      for (const version of versionsOf(each)) {
        for (const user of users) {
          const all = await subject.send(user, version, each)
          // Whether Kafka echoes an allowed partition without records depends on timing.
          const compared = each.api.name === 'ShareFetch' ? denialsIn(all) : all
          outcomes[`v${version} ${user}`] = compared.join('; ')
        }
      }
      return outcomes
    }
    const [expected, actual] = await Promise.all([outcomesOn(kafka), outcomesOn(naru)])
    expect(actual).toEqual(expected)
  })

  it("a service enforces its callers' ACLs on Kafka too", async () => {
    await using registry = await ServiceProcess.start(
      'registry',
      bootstrap,
      clientProperties(superUser),
    )
    const register = async (user: string, subject: string) => {
      const headers = { ...basicAuth(user), 'content-type': 'application/json' }
      const request = { method: 'POST', headers, body: JSON.stringify({ schema: '"int"' }) }
      return (await fetch(`${registry.url}/subjects/${subject}/versions`, request)).status
    }
    expect(await register('unknown', 'open-value')).toBe(401)
    expect(await register('TOPIC_READ', 'open-value')).toBe(403)
    expect(await register('TOPIC_WRITE', 'hidden-value')).toBe(403)
    expect(await register('TOPIC_WRITE', 'open-missing-value')).toBe(200)
  })
})

describe.skipIf(!hasJavaTools())("Kafka's tools", () => {
  const tool = (name: 'acls' | 'configs', line: string) => {
    const file = join(broker.pki.directory, `${name}.properties`)
    writeFileSync(file, clientProperties(superUser).join('\n'))
    const connection = [
      '--bootstrap-server',
      broker.addresses.SASL_PLAINTEXT,
      '--command-config',
      file,
    ]
    return adminTool(name, [...connection, ...line.split(' ')])
  }

  it('acls adds, lists and removes ACLs', async () => {
    const selection =
      '--allow-principal User:tool --producer --topic t. --resource-pattern-type prefixed'
    await tool('acls', `--add ${selection}`)
    expect(await tool('acls', '--list --topic t.1 --resource-pattern-type match')).toContain(
      '(principal=User:tool, host=*, operation=WRITE, permissionType=ALLOW)',
    )
    await tool('acls', `--remove --force ${selection}`)
    expect(await root.admin.acls.list({ principal: 'User:tool' })).toEqual([])
  })

  it('configs alters and describes quotas', async () => {
    const entity = '--entity-type users --entity-name tool --entity-type clients --entity-default'
    await tool(
      'configs',
      `--alter --add-config producer_byte_rate=1024,request_percentage=12.5 ${entity}`,
    )
    expect(await tool('configs', `--describe ${entity}`)).toMatch(
      /'tool'.*default client-id.*producer_byte_rate=1024/,
    )
    expect(await root.admin.quotas.list({ user: 'tool' })).toEqual([
      {
        entity: { user: 'tool', clientId: null },
        values: { producer_byte_rate: 1024, request_percentage: 12.5 },
      },
    ])
  })
})
