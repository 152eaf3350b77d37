/** The permissions that the dead-letter configs of a share group require. */
import { type Client, NaruError, RejectError } from '@naru/client'
import { kafkaErrors, resourceTypes } from '@naru/model'
import { apis } from '@naru/protocol'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { allow, connectAs, startAclBroker, superUser } from '../support/acl-broker.ts'
import { WireClient } from '../support/wire-client.ts'

const topicKey = 'errors.deadletterqueue.topic.name'
const copyKey = 'errors.deadletterqueue.copy.record.enable'
const denied = kafkaErrors.TOPIC_AUTHORIZATION_FAILED
const resources = new AsyncDisposableStack()
const poll = { timeout: 60_000 }
let address: string
let root: Client
let tenant: Client
let wire: WireClient

beforeAll(async () => {
  const broker = resources.use(
    await startAclBroker(['tenant', 'reader'], {
      'errors.deadletterqueue.auto.create.topics.enable': 'true',
      'share.coordinator.state.topic.num.partitions': '1',
    }),
  )
  address = broker.addresses.SASL_PLAINTEXT
  root = resources.use(await connectAs(superUser, address))
  for (const topic of ['dlq.own', 'dlq.foreign', 'salaries'])
    await root.admin.createTopic(topic, { partitions: 1 })
  await root.admin.acls.create([
    allow('tenant', 'ALL', 'GROUP', '*'),
    allow('tenant', 'WRITE', 'TOPIC', 'dlq.own'),
    allow('tenant', 'WRITE', 'TOPIC', 'dlq.missing'),
    allow('tenant', 'READ', 'TOPIC', 'dlq.foreign'),
  ])
  tenant = resources.use(await connectAs('tenant', address))
  wire = resources.use(new WireClient(address))
  await wire.request(apis.saslHandshake, 1, { mechanism: 'PLAIN' })
  await wire.request(apis.saslAuthenticate, 1, {
    authBytes: Buffer.from('\0tenant\0tenant-secret'),
  })
})
afterAll(() => resources.disposeAsync())

/** Resolves with `ok`, or with the message of a denial. */
function alter(client: Client, name: string, configs: Record<string, string | undefined>) {
  return client.admin.configs.alter({ kind: 'group', name }, configs).then(
    () => 'ok',
    (error: unknown) => {
      if (NaruError.is(error) && error.kafka?.code === denied.code) return error.message
      throw error
    },
  )
}

async function topicOf(name: string) {
  const [config] = await root.admin.configs.describe({ kind: 'group', name }, [topicKey])
  return config?.value
}

it('naming a dead-letter topic needs WRITE on it', async () => {
  expect(await alter(tenant, 'named', { [topicKey]: ' dlq.own ' })).toBe('ok')
  expect(await alter(tenant, 'named', { [topicKey]: 'dlq.foreign' })).toContain('needs WRITE')
  expect(await topicOf('named')).toBe('dlq.own')
})

it.for([
  ['AlterConfigs', apis.alterConfigs, 0],
  ['SET', apis.incrementalAlterConfigs, 0],
  ['APPEND', apis.incrementalAlterConfigs, 2],
  ['SUBTRACT', apis.incrementalAlterConfigs, 3],
] as const)('%s is denied for one group of a request', async ([name, api, configOperation]) => {
  const resource = (resourceName: string, configs: object[]) => ({
    resourceType: resourceTypes.group,
    resourceName,
    configs,
  })
  const response = await wire.request(api as typeof apis.incrementalAlterConfigs, 1, {
    resources: [
      resource(name, [{ name: topicKey, value: 'dlq.foreign', configOperation }]),
      resource('other', [{ name: topicKey, value: 'dlq.own', configOperation: 0 }]),
    ] as never,
    validateOnly: false,
  })
  expect(response).toMatchObject({ responses: [{ errorCode: denied.code }, { errorCode: 0 }] })
  expect(await topicOf(name)).toBe('')
})

it('turning on copies needs WRITE on the current topic, and other changes do not', async () => {
  await alter(root, 'copied', { [topicKey]: 'dlq.foreign' })
  expect(await alter(tenant, 'copied', { [copyKey]: ' TRUE' })).toContain('needs WRITE')
  for (const configs of [
    { 'share.delivery.count.limit': '3' },
    { [copyKey]: 'false' },
    { [topicKey]: '', [copyKey]: 'true' },
    { [topicKey]: undefined },
  ]) {
    expect(await alter(tenant, 'copied', configs)).toBe('ok')
  }
})

it('a dead-letter topic that the brokers would create needs CREATE', async () => {
  const configs = { [topicKey]: 'dlq.missing' }
  expect(await alter(tenant, 'created', configs)).toContain('needs CREATE')
  await root.admin.acls.create([allow('tenant', 'CREATE', 'TOPIC', 'dlq.missing')])
  expect(await alter(tenant, 'created', configs)).toBe('ok')
})

it('redirecting or copying the records of a group needs READ on its topics', async () => {
  await root.producer().send({ topic: 'salaries', value: 'secret' })
  await alter(root, 'payroll', { [topicKey]: '' })
  const stop = new AbortController()
  await root
    .queue('payroll')
    .process('salaries', () => stop.abort(), { autoOffsetReset: 'earliest', signal: stop.signal })
  for (const configs of [{ [topicKey]: 'dlq.own' }, { [copyKey]: 'true' }]) {
    const message = await alter(tenant, 'payroll', configs)
    expect(message).toContain('needs READ')
    expect(message).not.toContain('salaries')
  }
  await root.admin.acls.create([allow('tenant', 'READ', 'TOPIC', 'salaries')])
  expect(await alter(tenant, 'payroll', { [topicKey]: 'dlq.own', [copyKey]: 'true' })).toBe('ok')
})

it('a first worker gets a dead-letter topic only if it may create and write it', async () => {
  const group = 'first'
  await root.admin.createTopic('jobs', { partitions: 1 })
  await root.producer().send({ topic: 'jobs', value: 'job' })
  await root.admin.acls.create([allow('tenant', 'READ', 'TOPIC', 'jobs')])
  const warnings: string[] = []
  await using worker = await connectAs('tenant', address, {
    onEvent: (event) => event.type === 'background-error' && warnings.push(String(event.error)),
  })
  const reject = () => Promise.reject(new RejectError('No'))
  worker
    .queue(group)
    .process('jobs', reject)
    .catch(() => {})
  for (const operation of ['WRITE', 'CREATE'] as const) {
    await expect.poll(() => warnings.join(), poll).toContain(`lacks ${operation} on dlq.first`)
    expect(await root.admin.findTopic('dlq.first')).toBeUndefined()
    await root.admin.acls.create([allow('tenant', operation, 'TOPIC', 'dlq.first')])
  }
  await expect.poll(() => topicOf(group), poll).toBe('dlq.first')
  const { value } = await root.consume('dlq.first', { from: 'earliest' }).next()
  expect(String(value?.value)).toBe('job')
})

it("a queue's default of copies needs the ACLs of copies", async () => {
  await alter(root, 'joined', { [topicKey]: 'dlq.foreign' })
  await root.admin.acls.create([allow('tenant', 'READ', 'TOPIC', 'dlq.own')])
  await using queue = tenant.queue('joined')
  void queue.process('dlq.own', () => {})
  const describe = () =>
    root.admin.configs.describe({ kind: 'group', name: 'joined' }, [copyKey, 'naru.share.defaults'])
  await expect.poll(describe, poll).toMatchObject([{ value: 'false' }, { value: 'queue' }])
  await alter(root, 'copied', { [topicKey]: 'dlq.foreign' })
  expect(await alter(tenant, 'copied', { 'naru.share.defaults': 'queue' })).toContain('WRITE')
  await alter(root, 'copied', { 'naru.share.defaults': 'queue', [copyKey]: 'false' })
  expect(await alter(tenant, 'copied', { [copyKey]: undefined })).toContain('WRITE')
})

it('a worker needs ALTER_CONFIGS only to change the attempts before a dead letter', async () => {
  await root.admin.createTopic('tries', { partitions: 1 })
  await root.producer().send({ topic: 'tries', value: 'job' })
  await alter(root, 'tries', { 'share.delivery.count.limit': '3' })
  await root.admin.acls.create([
    allow('reader', 'READ', 'TOPIC', 'tries'),
    allow('reader', 'READ', 'GROUP', 'tries'),
    allow('reader', 'DESCRIBE_CONFIGS', 'GROUP', 'tries'),
  ])
  await using reader = await connectAs('reader', address)
  const ran: number[] = []
  const work = (attempts: number) =>
    reader.queue('tries').process('tries', () => ran.push(attempts), { attempts })
  await expect(work(1)).rejects.toMatchObject({ kafka: { name: 'GROUP_AUTHORIZATION_FAILED' } })
  void work(3)
  await expect.poll(() => ran, poll).toEqual([3])
})
