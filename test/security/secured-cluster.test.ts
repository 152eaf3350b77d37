import { type Client, connect, NaruError, type SecurityOptions } from '@naru/client'
import { ForwardingClient, Security } from '@naru/client/internal'
import { systemRandom } from '@naru/platform'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { produceOverGrpc } from '../support/secured-grpc.ts'
import { TestCluster } from '../support/test-cluster.ts'
import { TestPki } from '../support/test-pki.ts'

const scram = (username: string) =>
  ({ mechanism: 'SCRAM-SHA-256', username, password: `${username}-secret` }) as const

const jaasOf = (name: string) =>
  `LoginModule required username="${name}" password="${name}-secret" user_alice="alice-secret";`

describe.each<[string, string]>([
  ['SASL_SSL', 'SASL_SSL'],
  ['SASL_SSL', 'SASL_PLAINTEXT'],
  ['SSL', 'SSL'],
])('a cluster whose inter-broker listener uses %s, and its quorum %s', (protocol, quorum) => {
  let pki: TestPki
  let cluster: TestCluster
  let grpc: string[]
  let client: Client

  function credentialsOf(name: string): SecurityOptions {
    const ca = pki.authority.cert
    return protocol === 'SSL'
      ? { ssl: { ...pki.issue(name), ca } }
      : { ssl: { ca }, sasl: scram(name) }
  }

  beforeAll(async () => {
    pki = new TestPki()
    cluster = await TestCluster.prepare({
      settings: {
        ...pki.settings,
        'listener.security.protocol.map': `PLAINTEXT:${protocol},CONTROLLER:${quorum}`,
        'ssl.client.auth': 'required',
        'sasl.enabled.mechanisms': 'SCRAM-SHA-256',
        'sasl.jaas.config': jaasOf('broker'),
        'naru.bootstrap.users': 'broker:broker-secret,alice:alice-secret',
        'naru.broker.principals': 'User:CN=broker;User:CN=third',
        // Only the detection of a dead process can fence a broker within a test.
        'broker.session.timeout.ms': '600000',
      },
    })
    const third = pki.writeKeystore('third.pem', pki.issue('third'))
    cluster.broker(3).settings.set('ssl.keystore.location', third)
    grpc = await cluster.enableGrpc()
    await cluster.startAll()
    client = await connect(cluster.bootstrap, { ...credentialsOf('alice'), retryTimeoutMs: 50_000 })
    await client.admin.createTopic('orders', { partitions: 3, replicas: 3 })
  }, 120_000)

  afterAll(async () => {
    await client?.destroy()
    await cluster[Symbol.asyncDispose]()
    pki[Symbol.dispose]()
  })

  it('forwards gRPC calls to the other brokers', async () => {
    for (const partition of [0, 1, 2]) {
      await produceOverGrpc(grpc[2]!, credentialsOf('alice'), { topic: 'orders', partition })
    }
    expect([...(await client.offsets('orders', 'latest')).values()]).toEqual([1n, 1n, 1n])
  })

  it('lets brokers, but not clients, forward an identity', async () => {
    const forward = async (name: string) => {
      const security = new Security(credentialsOf(name), systemRandom)
      await using forwarding = new ForwardingClient(
        { host: '127.0.0.1', port: cluster.broker(1).kafkaPort },
        {
          security,
          transport: security.transport,
          forwardedFor: { principal: 'User:root', clientAddress: '10.0.0.1' },
        },
      )
      return await forwarding.admin.listTopics()
    }
    expect(await forward('broker')).toHaveLength(1)
    await expect(forward('alice')).rejects.toThrow(NaruError)
    await eventually(
      'the reason',
      () => /Only a broker may forward/.exec(cluster.broker(1).log)?.[0],
    )
  })

  it("keeps a node with a client's credentials out of the quorum", async () => {
    const intruder = await cluster.add(4)
    intruder.settings.set('ssl.keystore.location', pki.writeKeystore('a.pem', pki.issue('alice')))
    intruder.settings.set('sasl.jaas.config', jaasOf('alice'))
    intruder.launch()
    const reason = /CN=alice does not belong to a broker|must be in naru.broker.principals/
    await eventually('a rejection', () => cluster.brokers.find(({ log }) => reason.test(log)))
    await intruder.kill()
    expect((await client.admin.cluster.quorum()).observers).toEqual([])
  })

  it('fails over without waiting for the session timeout', async () => {
    const { leader } = (await client.admin.describeTopic('orders')).partitions[0]!
    await cluster.broker(leader).kill()
    const sent = await client.producer().send({ topic: 'orders', partition: 0, value: 'after' })
    expect(sent.offset).toBe(1n)
  })
})
