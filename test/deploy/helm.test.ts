// The Helm chart, installed into a real API server. Its containers run as local processes.
import { join } from 'node:path'
import { type Client, connect } from '@naru/client'
import { services } from '@naru/launcher/services'
import { issueCertificate } from '@naru/platform/tls'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { commandsOf } from '../support/guide-examples.ts'
import { run } from '../support/run.ts'
import { root } from '../support/sources.ts'
import { type Kubernetes, startKubernetes } from './kubernetes.ts'
import { PodProcesses, podAddresses } from './pod-processes.ts'

const chart = join(root, 'deploy/helm/naru')
const image = { repository: 'registry.example.com/naru' }
const poll = { timeout: 60_000, interval: 500 }
const authority = issueCertificate({ commonName: 'Test CA' })
let kubernetes: Kubernetes

const create = (kind: string, metadata: object, fields: object = {}) =>
  kubernetes.kubectl(['create', '-f', '-'], { apiVersion: 'v1', kind, metadata, ...fields })
const curl = (...args: string[]) =>
  run('curl', ['-ks', '--noproxy', '*', '-w', ' %{http_code}', ...args])

function keystore(commonName: string) {
  const { key, cert } = issueCertificate({ commonName, hosts: podAddresses }, authority)
  return { 'tls-combined.pem': key + cert, 'ca.crt': authority.cert }
}

/** Installs a release, and checks that the strictest Pod Security Standard admits its pods. */
async function install(namespace: string, values: object, secrets: Record<string, object> = {}) {
  const { helm, kubectl } = kubernetes
  const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' }
  await create('Namespace', { name: namespace, labels })
  await create('ServiceAccount', { name: 'default', namespace })
  for (const [name, stringData] of Object.entries(secrets))
    await create('Secret', { name, namespace }, { stringData })
  const release = ['naru', chart, '-n', namespace, '-f', '-']
  await helm(['install', ...release], { image, ...values })
  const pods = await PodProcesses.read(kubernetes, namespace)
  for (const { name, spec } of pods.pods.filter(({ index }) => index === 0)) {
    const claim = { name: 'data', persistentVolumeClaim: { claimName: 'data' } }
    const volumes = [...spec.volumes.filter((volume) => volume.name !== 'data'), claim]
    const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name }, spec: { ...spec, volumes } }
    await kubectl(['create', '-n', namespace, '--dry-run=server', '-f', '-'], pod)
  }
  return pods
}

async function startReady(pods: PodProcesses, names: readonly string[]): Promise<void> {
  const probes = await Promise.all(names.map((name) => pods.start(pods.pod(name))))
  for (const probe of probes) await expect.poll(() => curl(probe), poll).toMatch(/ 200$/)
}

async function expectRoundTrip(client: Client): Promise<void> {
  await client.admin.createTopic('orders', { partitions: 3, replicas: 3 })
  await using producer = client.producer()
  await producer.sendAll([0, 1, 2].map((partition) => ({ topic: 'orders', partition, value: 'x' })))
  const records = client.consume('orders', { from: 'earliest', untilEnd: true })
  expect(await Array.fromAsync(records)).toHaveLength(3)
}

beforeAll(async () => {
  kubernetes = await startKubernetes()
  for (const index of [0, 1, 2]) {
    const labels = { 'topology.kubernetes.io/zone': `zone-${index}` }
    await create('Node', { name: `node-${index}`, labels })
  }
})
afterAll(() => kubernetes?.[Symbol.asyncDispose]())

it.for([
  ['image.repository=', 'image.repository must be set'],
  ['broker.replicaz=3', 'replicaz'],
  ['broker.replicas=2', 'broker.voters must be <= broker.replicas (2), got 3'],
  ['broker.config.listeners=x', 'broker.config must not set listeners'],
  ['auth.usersSecret=u', 'auth.usersSecret requires tls.secretName'],
  ['auth.usersSecret=u,tls.secretName=t,services.sql.enabled=true', 'sql.credentialsSecret'],
] as const)('rejects %s', async ([values, message]) => {
  const args = ['template', chart, '--set', `image.repository=naru,${values}`]
  await expect(kubernetes.helm(args)).rejects.toThrow(message)
})

it('paces restarts by the catch-up of replicas', async () => {
  const manifests = await kubernetes.helm(['template', chart, '--set', 'image.repository=naru'])
  expect(manifests).toMatch(/readinessProbe:\s+httpGet: { path: \/healthz\/caught-up,/)
})

it('runs three voters, an observer and every service in plaintext', async () => {
  const broker = {
    replicas: 4,
    requireDistinctNodes: false,
    config: { 'log.segment.bytes': 2 ** 28 },
  }
  await using pods = await install('plain', { broker, serviceDefaults: { enabled: true } })
  await startReady(pods, ['naru-0', 'naru-1', 'naru-2', 'naru-3'])
  await using client = await connect(`${pods.pod('naru-3').ip}:9092`)
  await expectRoundTrip(client)
  for (const { name } of services) await startReady(pods, [`naru-${name}-0`])
  const upgrade = ['upgrade', 'naru', chart, '-n', 'plain', '--reuse-values']
  await kubernetes.helm([...upgrade, '--set', 'broker.replicas=5,zones.enabled=true'])
})

it('stops the brokers and mounts a volume for recovery, as the guide describes', async () => {
  const { helm, kubectl } = kubernetes
  await using _ = await install('recovery', { tls: { secretName: 'tls' } })
  const [enter, , leave] = commandsOf('docs/guides/RECOVERY.md', 'With the Helm chart').map(
    (line) => line.replace('deploy/helm/naru', chart).replaceAll("'", '').split(' ').slice(1),
  )
  const get = (kind: string, path: string) =>
    kubectl(['get', '-n', 'recovery', kind, '-o', `jsonpath={.items[*].${path}}`])
  await helm([...(enter ?? []), '-n', 'recovery'])
  expect(await get('statefulsets', 'spec.replicas')).toBe('0')
  expect(await get('pods', 'metadata.name')).toBe('naru-recovery-0')
  expect(await get('pods', 'spec.volumes[0].persistentVolumeClaim.claimName')).toBe('data-naru-0')
  await helm([...(leave ?? []), '-n', 'recovery', '--set', 'broker.voters=0'])
  expect(await get('statefulsets', 'spec.replicas')).toBe('3')
  expect(await get('pods', 'metadata.name')).toBe('')
})

it('runs brokers with TLS, users and zones, and a registry with HTTPS', async () => {
  const registry = { enabled: true, replicas: 2, credentialsSecret: 'login', tlsSecret: 'https' }
  const values = {
    tls: { secretName: 'tls' },
    auth: { usersSecret: 'users' },
    zones: { enabled: true },
    services: { registry },
  }
  const login = 'sasl.mechanism=SCRAM-SHA-512\nsasl.username=admin\nsasl.password=secret\n'
  await using pods = await install('secure', values, {
    tls: keystore('broker'),
    https: keystore('registry'),
    users: { users: 'admin:secret' },
    login: { 'client.properties': `security.protocol=SASL_SSL\n${login}` },
  })
  await startReady(pods, ['naru-0', 'naru-1', 'naru-2'])
  const { ip } = pods.pod('naru-1')
  const sasl = { mechanism: 'SCRAM-SHA-512', username: 'admin', password: 'secret' } as const
  await using client = await connect(`${ip}:9092`, { ssl: { ca: authority.cert }, sasl })
  await expectRoundTrip(client)
  const metrics = `https://${ip}:9392/metrics`
  expect(await curl(metrics)).toMatch(/ 401$/)
  expect(await curl('-u', 'admin:secret', metrics)).toMatch(/node_id="1".*rack="zone-1"/)

  const registries = ['naru-registry-0', 'naru-registry-1']
  await startReady(pods, registries)
  // One of the two forwards the write to the other.
  for (const name of registries) {
    const url = `https://${pods.pod(name).ip}:8081/subjects/${name}/versions`
    const body = JSON.stringify({ schema: '"string"' })
    await expect.poll(() => curl('-u', 'admin:secret', '--json', body, url), poll).toMatch(/ 200$/)
  }
})
