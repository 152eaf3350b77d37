// Keys and credentials that are replaced in their files while a cluster runs.
import { generateKeyPairSync } from 'node:crypto'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect, type SaslOptions, securityOptions } from '@naru/client'
import { createClient } from '@naru/client/internal'
import { issueCertificate, type KeyPair } from '@naru/platform/tls'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { GrpcStub } from '../support/grpc-stub.ts'
import { smallInternalTopics } from '../support/internal-topics.ts'
import { enableHttp, waitForProbe } from '../support/probes.ts'
import { ServiceProcess } from '../support/service-process.ts'
import { executeSql, queryRows } from '../support/sql-client.ts'
import { TestCluster } from '../support/test-cluster.ts'
import { TestPki } from '../support/test-pki.ts'

const resources = new AsyncDisposableStack()
const pki = resources.use(new TestPki())
const poll = { timeout: 60_000 }
const safeToStop = '/healthz/safe-to-stop'
let cluster: TestCluster
let grpc: string[]

const provided = (name: string) => `\${dir:${pki.directory}:${name}}`
const logged = (id: number, text: string) =>
  eventually(text, () => cluster.broker(id).log.includes(text) || undefined)

function writePasswords(broker: string, alice: string): void {
  pki.write(
    'jaas',
    `LoginModule required username="broker" password="${broker}" user_broker="${broker}" user_alice="${alice}";`,
  )
}

async function canLogIn(sasl: SaslOptions): Promise<boolean> {
  const address = `127.0.0.1:${cluster.broker(1).kafkaPort}`
  const client = await connect(address, { ssl: { ca: pki.authority.cert }, sasl }).catch(() => {})
  await client?.destroy()
  return client !== undefined
}

beforeAll(async () => {
  writePasswords('broker-1', 'alice-1')
  const prepared = await TestCluster.prepare({
    settings: {
      ...pki.settings,
      ...smallInternalTopics,
      'listener.security.protocol.map':
        'PLAINTEXT:SASL_SSL,CONTROLLER:SASL_SSL,HTTP:PLAINTEXT,GRPC:PLAINTEXT',
      'sasl.enabled.mechanisms': 'PLAIN,OAUTHBEARER',
      'config.providers': 'dir',
      'sasl.jaas.config': provided('jaas'),
      'naru.ssl.reload.interval.ms': '200',
      'connection.failed.authentication.delay.ms': '1',
    },
  })
  cluster = resources.use(prepared)
  cluster
    .broker(3)
    .settings.set('ssl.keystore.location', pki.writeKeystore('third.pem', pki.broker))
    .set('ssl.truststore.location', pki.write('third-ca.pem', pki.authority.cert))
  cluster
    .broker(2)
    .settings.set('confluent.schema.registry.url', 'https://127.0.0.1:1')
    .set('confluent.ssl.truststore.location', pki.caFile)
    .set('confluent.bearer.auth.token', 'token-1')
  grpc = await cluster.enableGrpc()
  await enableHttp(cluster.brokers)
  await cluster.startAll()
}, 120_000)

afterAll(() => resources.disposeAsync())

it('reports the expiry of certificates and authorities', async () => {
  const metrics = await waitForProbe(cluster.broker(1), '/metrics')
  const series = 'naru_certificate_expiry_timestamp_seconds'
  expect(metrics).toContain(`${series}{store="keystore",subject="CN=broker",listener="CONTROLLER"}`)
  expect(metrics).toContain(
    `${series}{store="truststore",subject="CN=Test CA",listener="CONTROLLER"}`,
  )
  expect(await waitForProbe(cluster.broker(2), '/metrics')).toContain(
    `${series}{store="truststore",subject="CN=Test CA",listener="client:schema-registry"}`,
  )
})

it('a broker is not safe to stop while its files would keep it from rejoining', async () => {
  const broker = cluster.broker(3)
  await waitForProbe(broker, safeToStop)
  pki.writeKeystore('third.pem', pki.issue('broker', { issuer: pki.foreignAuthority() }))
  await logged(3, 'certificate-not-reloaded')
  expect(await waitForProbe(broker, safeToStop, 503)).toContain('would reject the certificate')
  await waitForProbe(cluster.broker(1), safeToStop)
  using stub = new GrpcStub(grpc[0]!, 'BrokerService')
  const reasons = async () => String((await stub.call('CheckSafeToStop', { nodeId: 3 }))['reasons'])
  await expect.poll(reasons, poll).toContain('Node 3 is not ready to restart')
  pki.writeKeystore('third.pem', pki.issue('broker'))
  await waitForProbe(broker, safeToStop)

  rmSync(join(pki.directory, 'jaas'))
  expect(await waitForProbe(broker, safeToStop, 503)).toContain('sasl.jaas.config')
  writePasswords('broker-1', 'alice-1')
  await waitForProbe(broker, safeToStop)
})

it('a broker is not safe to stop with the key and the authority of another cluster', async () => {
  const broker = cluster.broker(3)
  const replace = (issuer: KeyPair) => {
    pki.writeKeystore('third.pem', pki.issue('broker', { issuer }))
    pki.write('third-ca.pem', issuer.cert)
  }
  replace(pki.foreignAuthority())
  expect(await waitForProbe(broker, safeToStop, 503)).toMatch(
    /new connection to node \d fails: TLS/,
  )
  expect(await waitForProbe(cluster.broker(1), safeToStop, 503)).toContain('to node 3 fails')
  replace(pki.authority)
  await waitForProbe(broker, safeToStop)
})

it('brokers and a service with its threads follow renewed passwords', async () => {
  const alice = (password: string) => ({ mechanism: 'PLAIN', username: 'alice', password }) as const
  pki.write('alice', 'alice-1')
  await using service = await ServiceProcess.start('sql', cluster.bootstrap, [
    'security.protocol=SASL_SSL',
    'sasl.mechanism=PLAIN',
    'sasl.username=alice',
    `sasl.password=${provided('alice')}`,
    `ssl.truststore.location=${pki.caFile}`,
    'authentication.method=none',
    'ksql.query.threads=1',
    `ksql.streams.state.dir=${join(pki.directory, 'state')}`,
  ])
  expect(await (await fetch(`${service.url}/metrics`)).text()).toContain(
    'naru_certificate_expiry_timestamp_seconds{listener="client",store="truststore"',
  )
  await executeSql(
    service,
    `CREATE STREAM s (n INT) WITH (kafka_topic='s', value_format='JSON', partitions=3);
     INSERT INTO s VALUES (1);`,
  )
  const query = () => queryRows(service, 'SELECT n FROM s;')
  expect(await query()).toEqual([[1]])
  writePasswords('broker-2', 'alice-2')
  pki.write('alice', 'alice-2')
  for (const id of [1, 2, 3]) await logged(id, 'secrets-reloaded')
  await eventually('a reload', () => service.log.includes('secrets-reloaded') || undefined)
  expect([await canLogIn(alice('alice-1')), await canLogIn(alice('alice-2'))]).toEqual([
    false,
    true,
  ])

  // The first broker is the one that the service uses. It rejoins with the new password.
  await cluster.broker(1).stop()
  await cluster.broker(1).start()
  await waitForProbe(cluster.broker(1), '/healthz/caught-up')
  await expect.poll(query, poll).toEqual([[1]])
  expect(cluster.broker(1).log + service.log).not.toMatch(/alice-\d/)
})

it('a broker follows the secrets in its properties file', async () => {
  const broker = cluster.broker(2)
  const reloads = () => broker.log.split('secrets-reloaded').length
  const before = reloads()
  const file = join(broker.directory, 'server.properties')
  writeFileSync(file, readFileSync(file, 'utf8').replace('token-1', 'token-2'))
  await expect.poll(reloads, poll).toBeGreaterThan(before)
})

it('a client follows its truststore', async () => {
  const other = issueCertificate({ commonName: 'Other CA', key: pki.broker.key })
  const security = securityOptions({
    'security.protocol': 'SASL_SSL',
    'sasl.mechanism': 'OAUTHBEARER',
    'sasl.oauthbearer.token.endpoint.url': `file://${pki.write('token', await pki.token('app'))}`,
    'ssl.ca.location': pki.write('client-ca.pem', other.cert),
  })
  await using client = createClient(
    [{ host: '127.0.0.1', port: cluster.broker(1).kafkaPort }],
    security,
  )
  await expect(client.admin.listTopics()).rejects.toThrow('TLS handshake')
  pki.write('client-ca.pem', pki.authority.cert)
  await eventually('a connection', () => client.admin.listTopics().catch(() => undefined))
})

it('a broker follows its JWKS file, also for a key with the same id', async () => {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const token = await pki.token('app', {}, privateKey)
  expect(await canLogIn({ mechanism: 'OAUTHBEARER', token })).toBe(false)
  const keys = [{ ...publicKey.export({ format: 'jwk' }), kid: 'test' }]
  pki.write('jwks.json', JSON.stringify({ keys }))
  expect(await canLogIn({ mechanism: 'OAUTHBEARER', token })).toBe(true)
})
