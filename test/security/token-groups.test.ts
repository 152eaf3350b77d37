// Groups from token claims, on two brokers.
import { type Acl, type Client, connect, type SecurityOptions } from '@naru/client'
import { standardAuthorizer } from '@naru/model'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { allow } from '../support/acl-broker.ts'
import { eventually } from '../support/eventually.ts'
import { produceOverGrpc } from '../support/secured-grpc.ts'
import { TestCluster } from '../support/test-cluster.ts'
import { TestPki } from '../support/test-pki.ts'

const resources = new AsyncDisposableStack()
let pki: TestPki
let cluster: TestCluster
let grpc: string
let operator: Client

async function credentials(user: string, ...roles: string[]): Promise<SecurityOptions> {
  const token = await pki.token(user, { realm_access: { roles } })
  return { ssl: { ca: pki.authority.cert }, sasl: { mechanism: 'OAUTHBEARER', token } }
}

function groupAcl(name: string, permission: Acl['permission']): Acl {
  return { ...allow('', 'WRITE', 'TOPIC', 'orders'), principal: `Group:${name}`, permission }
}

const writers = {
  gRPC: (options: SecurityOptions, partition: number) =>
    produceOverGrpc(grpc, options, { topic: 'orders', partition }),
  async Kafka(options: SecurityOptions, partition: number) {
    await using client = await connect(cluster.bootstrap, options)
    await client.producer().send({ topic: 'orders', partition, value: 'value' })
  },
}

beforeAll(async () => {
  pki = resources.use(new TestPki())
  const settings = {
    ...pki.settings,
    'listener.security.protocol.map': 'PLAINTEXT:SASL_SSL,CONTROLLER:PLAINTEXT',
    'sasl.enabled.mechanisms': 'PLAIN,OAUTHBEARER',
    'sasl.mechanism.inter.broker.protocol': 'PLAIN',
    'sasl.jaas.config': 'PlainLoginModule required username="b" password="p" user_b="p";',
    'authorizer.class.name': standardAuthorizer,
    'super.users': 'Group:operators',
    'naru.oauthbearer.groups.claims': 'realm_access.roles',
  }
  cluster = resources.use(await TestCluster.prepare({ size: 2, settings }))
  grpc = (await cluster.enableGrpc())[0]!
  await cluster.startAll()
  const options = { ...(await credentials('olga', 'operators')), retryTimeoutMs: 50_000 }
  operator = resources.use(await connect(cluster.bootstrap, options))
  await operator.admin.createTopic('orders', { partitions: 2, replicas: 1 })
  await operator.admin.acls.create([groupAcl('interns', 'DENY'), groupAcl('sales', 'ALLOW')])
}, 120_000)
afterAll(() => resources.disposeAsync())

it.each(['gRPC', 'Kafka'] as const)(
  'applies the ACLs of groups over %s, on every broker',
  async (transport) => {
    for (const partition of [0, 1]) {
      const write = async (user: string, ...roles: string[]) =>
        writers[transport](await credentials(user, ...roles), partition)
      await eventually('the ACLs', () =>
        write('carol', 'sales').then(
          () => true,
          () => undefined,
        ),
      )
      const denied = /authoriz/i
      await expect(write('carol', 'sales', 'interns')).rejects.toThrow(denied)
      await expect(write('carol')).rejects.toThrow(denied)
      await expect(write('Group:sales')).rejects.toThrow(denied)
      await write('carol', 'sales', 'interns', 'operators')
    }
    await eventually('the audit event', () =>
      cluster.brokers.find(({ log }) => /Group:interns;Group:sales.*access-denied/.test(log)),
    )
  },
  120_000,
)

it('explains the decision for a member of groups', async () => {
  const check = (...groups: string[]) =>
    operator.admin.acls.check({ ...allow('carol', 'WRITE', 'TOPIC', 'orders'), groups })
  expect(await check('Group:sales')).toMatchObject({ isAllowed: true })
  expect(await check('Group:sales', 'Group:interns')).toMatchObject({ isAllowed: false })
  expect(await check('Group:operators')).toMatchObject({ reason: 'super-user' })
})
