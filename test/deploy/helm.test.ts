// The Helm chart, installed into a real API server. Its containers run as local processes.
import { once } from 'node:events'
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { createConnection } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Client, connect } from '@naru/client'
import { services } from '@naru/launcher/services'
import { issueCertificate } from '@naru/platform/tls'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { promtool } from '../monitoring/prometheus.ts'
import { commandsOf } from '../support/guide-examples.ts'
import { naru } from '../support/naru.ts'
import { run } from '../support/run.ts'
import { root } from '../support/sources.ts'
import { type Kubernetes, startKubernetes } from './kubernetes.ts'
import { forwardNodePorts, nodeAddress } from './node-ports.ts'
import { PodProcesses, podAddresses } from './pod-processes.ts'

interface NetworkPolicy {
  readonly metadata: { name: string }
  readonly spec: { ingress: { ports: { port: string }[]; from?: unknown }[] }
}

const chart = join(root, 'deploy/helm/naru')
const image = { repository: 'registry.example.com/naru' }
const insecure = 'external.allowInsecure=true,external.type'
const firstControllerId = 9000
const poll = { timeout: 120_000, interval: 500 }
/** Shortens the first use of a group or a transaction. */
const quickCoordinators = {
  'offsets.topic.num.partitions': 2,
  'transaction.state.log.num.partitions': 2,
  'group.initial.rebalance.delay.ms': 0,
}
const authority = issueCertificate({ commonName: 'Test CA' })
let kubernetes: Kubernetes

const manifest = (kind: string, metadata: object, fields: object = {}) => ({
  apiVersion: 'v1',
  kind,
  metadata,
  ...fields,
})
const create = (items: readonly object[], ...flags: string[]) =>
  kubernetes.kubectl(['create', ...flags, '-f', '-'], ...items)
const read = async (namespace: string, ...resources: string[]) =>
  JSON.parse(await kubernetes.kubectl(['get', '-n', namespace, '-o', 'json', ...resources]))
const curl = (...args: string[]) =>
  run('curl', ['-ks', '--noproxy', '*', '-w', ' %{http_code}', ...args])

function keystore(commonName: string) {
  const { key, cert } = issueCertificate({ commonName, hosts: podAddresses }, authority)
  return { 'tls-combined.pem': key + cert, 'ca.crt': authority.cert }
}

/** Installs a release, and checks that the strictest Pod Security Standard admits its pods. */
async function install(namespace: string, values: object, secrets: Record<string, object> = {}) {
  const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' }
  await create([
    manifest('Namespace', { name: namespace, labels }),
    manifest('ServiceAccount', { name: 'default', namespace }),
    ...Object.entries(secrets).map(([name, stringData]) =>
      manifest('Secret', { name, namespace }, { stringData }),
    ),
  ])
  const release = ['naru', chart, '-n', namespace, '-f', '-']
  await kubernetes.helm(['install', ...release], { image, ...values })
  const pods = await PodProcesses.read(kubernetes, namespace)
  const firstPods = pods.pods.filter(({ index }) => index % firstControllerId === 0)
  const manifests = firstPods.map(({ name, spec }) => {
    const claim = { name: 'data', persistentVolumeClaim: { claimName: 'data' } }
    const volumes = [...spec.volumes.filter((volume) => volume.name !== 'data'), claim]
    return manifest('Pod', { name, namespace }, { spec: { ...spec, volumes } })
  })
  await create(manifests, '--dry-run=server')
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
    const addresses = [
      { type: 'InternalIP', address: `10.0.0.${index + 1}` },
      { type: 'ExternalIP', address: nodeAddress(index) },
    ]
    await create([manifest('Node', { name: `node-${index}`, labels }, { status: { addresses } })])
  }
})
afterAll(() => kubernetes?.[Symbol.asyncDispose]())

it.for([
  ['image.repository=', 'image.repository must be set'],
  ['broker.replicaz=3', 'replicaz'],
  ['broker.replicas=2', 'broker.voters must be <= broker.replicas (2), got 3'],
  ['broker.config.listeners=x', 'broker.config must not set listeners'],
  ['broker.shards=51', 'shards'],
  ['broker.config.naru\\.shards=2', 'broker.config must not set naru.shards'],
  ['auth.usersSecret=u', 'auth.usersSecret requires tls.secretName'],
  ['auth.usersSecret=u,tls.secretName=t,services.sql.enabled=true', 'sql.credentialsSecret'],
  [
    'auth.usersSecret=u,tls.secretName=t,services.sql.enabled=true,services.sql.credentialsSecret=c',
    'requires services.sql.tlsSecret',
  ],
  ['auth.usersSecret=u,tls.secretName=t,apply.file=x', 'requires apply.credentialsSecret'],
  ['apply.file=x,apply.allowDataLossInRevision=1', 'must be >= 2, got 1'],
  ['broker.shards=16', 'limits.memory must be >= 5664Mi with broker.shards=16, got 4Gi'],
  ['broker.resources.limit.memory=8Gi', "'limit' not allowed"],
  [
    'zones.enabled=true,services.sql.enabled=true,services.sql.serviceAccount.create=true,services.sql.serviceAccount.name=release-name-naru',
    'got broker and sql',
  ],
  ['quorum=controllers', 'quorum=controllers requires controllers.replicas'],
  ['controllers.replicas=1,controllers.config.listeners=x', 'controllers.config must not set'],
  ['monitoring.enabled=true', 'requires networkPolicy.monitoring to admit Prometheus'],
  ['external.type=NodePort,tls.secretName=t', 'or external.allowInsecure=true'],
  [`${insecure}=NodePort,broker.shards=2`, 'requires external.firstNodePort'],
  [`${insecure}=NodePort,external.sourceRanges[0]=10.0.0.0/8`, 'sourceRanges does not apply'],
  [`${insecure}=LoadBalancer,external.host=a.example`, 'external.host must contain {id}'],
  ['broker.serviceAccount.annotations.a=b', 'requires serviceAccount.create'],
  [
    'auth.usersSecret=u,tls.secretName=t,monitoring.enabled=true,networkPolicy.enabled=false',
    'monitoring.credentialsSecret',
  ],
  [
    'monitoring.enabled=true,monitoring.disabledAlerts[0]=Typo,networkPolicy.enabled=false',
    'must name alerts',
  ],
] as const)('rejects %s', async ([values, message]) => {
  const args = ['template', chart, '--set', `image.repository=naru,${values}`]
  await expect(kubernetes.helm(args)).rejects.toThrow(message)
})

it.for(['1kafka', 'my.kafka'])('rejects the release name %s', async (name) => {
  const rendered = kubernetes.helm(['template', name, chart, '-f', '-'], { image })
  await expect(rendered).rejects.toThrow('must start with a letter and have no dot')
})

it('renders the largest long exactly', async () => {
  const broker = { config: { 'log.flush.interval.messages': 2 ** 63 } }
  const apply = { file: { topics: { a: { configs: { 'flush.ms': 2 ** 63 } } } } }
  const text = await kubernetes.helm(['template', chart, '-f', '-'], { image, broker, apply })
  expect(text).toContain('log.flush.interval.messages=9223372036854775807')
  expect(text).toContain('flush.ms: 9223372036854775807')
})

it('paces restarts by the catch-up of replicas', async () => {
  const manifests = await kubernetes.helm(['template', chart, '--set', 'image.repository=naru'])
  expect(manifests).toMatch(/readinessProbe:\s+httpGet: { path: \/healthz\/caught-up,/)
})

it('lets the apply hook lose records in one revision only', async () => {
  const render = (revision: number) => {
    const apply = { file: { apiVersion: 'naru/v1' }, allowDataLossInRevision: revision }
    const values = { image, apply, services: { registry: { enabled: true } } }
    const args = ['template', 'naru', chart, '--is-upgrade', '-n', 'kafka', '-f', '-']
    return kubernetes.helm(args, values)
  }
  const manifests = await render(1)
  expect(manifests).toContain('--registry=http://naru-registry.kafka.svc.cluster.local:8081')
  expect(manifests).toContain('--allow-data-loss')
  expect(await render(2)).not.toContain('--allow-data-loss')
})

it("lets a service accept its names in the cluster, and the user's", async () => {
  const values = [
    'image.repository=naru,clusterDomain=k8s.example,services.registry.enabled=true',
    'services.registry.config.allowed\\.hosts=schemas.example',
  ]
  const args = ['template', 'naru', chart, '-n', 'kafka', '--set', values.join()]
  expect(await kubernetes.helm(args)).toContain(
    'allowed.hosts=naru-registry,naru-registry.kafka.svc,naru-registry.kafka,naru-registry.kafka.svc.k8s.example,schemas.example',
  )
})

it('admits only brokers to the internal ports, and its namespace or the listed peers to the others', async () => {
  const [apps, monitoring] = ['apps', 'monitoring'].map((team) => ({
    namespaceSelector: { matchLabels: { team } },
  }))
  const networkPolicy = { clients: [apps], monitoring: [monitoring] }
  const labels = { 'app.kubernetes.io/name': 'naru', 'app.kubernetes.io/instance': 'naru' }
  const pods = (component?: string) => ({
    podSelector: { matchLabels: { ...labels, 'app.kubernetes.io/component': component } },
  })
  const peersByPort = async (namespace: string) => {
    const get = ['get', '-n', namespace, '-o', 'json', 'networkpolicies']
    const items: NetworkPolicy[] = JSON.parse(await kubernetes.kubectl(get)).items
    const entries = items.flatMap(({ metadata, spec }) =>
      spec.ingress.flatMap(({ ports, from = 'everyone' }) =>
        ports.map(({ port }) => [`${metadata.name}:${port}`, from]),
      ),
    )
    return Object.fromEntries(entries)
  }
  const brokers = [pods('broker'), pods('recovery')]
  const internal = { 'naru:internal': brokers, 'naru:forwarding': brokers, 'naru:9692': brokers }
  const namespace = [pods(), { podSelector: {} }]
  await using open = await install('open', {})
  expect(await peersByPort('open')).toEqual({
    ...internal,
    'naru:kafka': namespace,
    'naru:grpc': namespace,
    'naru:http': namespace,
    'naru-services:http': namespace,
  })
  const ports = open.pod('naru-0').spec.containers[0].ports.map(({ name }) => `naru:${name}`)
  expect(Object.keys(await peersByPort('open')).sort()).toEqual(
    [...ports, 'naru:9692', 'naru-services:http'].sort(),
  )
  await using _ = await install('closed', { networkPolicy, broker: { shards: 2 } })
  expect(await peersByPort('closed')).toEqual({
    ...internal,
    'naru:internal-1': brokers,
    'naru:forwarding-1': brokers,
    'naru:kafka-1': [pods(), apps],
    'naru:grpc-1': [pods(), apps],
    'naru:kafka': [pods(), apps],
    'naru:grpc': [pods(), apps],
    'naru:http': [pods(), apps, monitoring],
    'naru-services:http': [pods(), apps, monitoring],
  })
})

it('advertises the address of a load balancer, or the configured name', async () => {
  const { helm, kubectl } = kubernetes
  const external = {
    type: 'LoadBalancer',
    allowInsecure: true,
    annotations: { dns: 'naru-{id}.example' },
    sourceRanges: ['203.0.113.0/24'],
  }
  const broker = { serviceAccount: { create: true, name: 'store', annotations: { role: 'r' } } }
  const connect = { enabled: true, serviceAccount: { create: true } }
  await using pods = await install('balanced', { external, broker, services: { connect } })
  const { items } = await read(
    'balanced',
    'service/naru-external',
    'service/naru-external-1',
    'sa/store',
  )
  const spec = { loadBalancerSourceRanges: external.sourceRanges }
  expect(items).toMatchObject([
    { metadata: { annotations: { dns: 'naru-bootstrap.example' } }, spec },
    {
      metadata: { annotations: { dns: 'naru-1.example' } },
      spec: { ...spec, publishNotReadyAddresses: true },
    },
    { metadata: { annotations: { role: 'r' } } },
  ])
  expect(pods.pod('naru-connect-0').spec.serviceAccountName).toBe('naru-connect')
  const asBroker = ['--as', 'system:serviceaccount:balanced:store']
  for (const resource of ['node/node-0', 'service/naru'])
    await expect(read('balanced', resource, ...asBroker)).rejects.toThrow('forbidden')

  const output = pods.initialize(pods.pod('naru-1'))
  const status = JSON.stringify({ status: { loadBalancer: { ingress: [{ ip: '2001:db8::1' }] } } })
  const patch = ['patch', '-n', 'balanced', 'service/naru-external-1', '--subresource=status']
  await kubectl([...patch, '-p', status])
  expect(await output).toMatch(/,EXTERNAL:\/\/\[2001:db8::1]:9092\n.*,EXTERNAL:\S+:9192\n$/)

  const upgrade = ['upgrade', 'naru', chart, '-n', 'balanced', '--reuse-values', '-f', '-']
  await helm(upgrade, { external: { type: 'NodePort', host: 'n{id}.example', sourceRanges: [] } })
  await pods.refresh()
  const { ports } = (await read('balanced', 'service/naru-external-2')).spec
  expect((await pods.initialize(pods.pod('naru-2'))).match(/EXTERNAL:.*/g)).toEqual(
    [0, 1].map((index) => `EXTERNAL://n2.example:${ports[index].nodePort}`),
  )
  // The next tests use fixed node ports.
  await helm(['uninstall', 'naru', '-n', 'balanced'])
})

it('installs monitors, and rules that select only the jobs of their release', async () => {
  const group = 'monitoring.coreos.com'
  const openAPIV3Schema = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true }
  const versions = [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema } }]
  for (const kind of ['PodMonitor', 'PrometheusRule']) {
    const plural = `${kind.toLowerCase()}s`
    const spec = { group, scope: 'Namespaced', names: { kind, plural }, versions }
    const fields = { apiVersion: 'apiextensions.k8s.io/v1', spec }
    await create([manifest('CustomResourceDefinition', { name: `${plural}.${group}` }, fields)])
  }
  await kubernetes.kubectl(['wait', '--for=condition=Established', '--all', 'crd'])
  const labels = { release: 'stack' }
  await using _ = await install('watched', {
    monitoring: { enabled: true, labels, credentialsSecret: 'p', disabledAlerts: ['NaruDiskLow'] },
    networkPolicy: { monitoring: [{ namespaceSelector: {} }] },
    tls: { secretName: 'tls' },
    services: { rest: { enabled: true } },
  })
  const [brokers, rest, rules] = (await read('watched', 'podmonitors,prometheusrules')).items
  const job = (replacement: string) => [{ targetLabel: 'job', replacement }, {}]
  expect(brokers.spec.podMetricsEndpoints).toMatchObject([
    {
      scheme: 'https',
      tlsConfig: { serverName: 'naru.watched.svc.cluster.local' },
      basicAuth: { password: { name: 'p', key: 'password' } },
      relabelings: job('watched/naru'),
    },
  ])
  expect(rest.spec.podMetricsEndpoints).toMatchObject([
    { relabelings: job('watched/naru/services') },
  ])
  for (const { metadata } of [brokers, rest, rules]) expect(metadata.labels).toMatchObject(labels)

  const groups: { rules: { alert: string; expr: string }[] }[] = rules.spec.groups
  const alerts = groups.flatMap((group) => group.rules)
  expect(alerts).toHaveLength(
    readFileSync(join(chart, 'alerts.yml'), 'utf8').split('- alert:').length - 2,
  )
  // Apart from the names and values of labels, an underscore or `up` marks a metric or function.
  const unselected = /\b(up|\w+_\w+)\b(?!\(|\{job=~"watched\/naru\(\/services\)\?")/
  for (const { expr } of alerts)
    expect(expr.replace(/(by|group_left) \(.*?\)|="\w+"/g, '')).not.toMatch(unselected)
  using directory = mkdtempDisposableSync(join(tmpdir(), 'naru-rules-'))
  const file = join(directory.path, 'rules.yml')
  writeFileSync(file, JSON.stringify(rules.spec))
  await promtool(['check', 'rules', file])
})

it('runs three voters, an observer and every service in plaintext', async () => {
  const broker = {
    replicas: 4,
    requireDistinctNodes: false,
    config: { ...quickCoordinators, 'log.segment.bytes': 2 ** 28 },
  }
  await using pods = await install('plain', { broker, serviceDefaults: { enabled: true } })
  await startReady(pods, ['naru-0', 'naru-1', 'naru-2', 'naru-3'])
  await using client = await connect(`${pods.pod('naru-3').ip}:9092`)
  await expectRoundTrip(client)
  await startReady(
    pods,
    services.map(({ name }) => `naru-${name}-0`),
  )
  expect((await pods.test()).match(/is ready/g)).toHaveLength(services.length)
  const upgrade = ['upgrade', 'naru', chart, '-n', 'plain', '--reuse-values']
  await kubernetes.helm([...upgrade, '--set', 'broker.replicas=5,zones.enabled=true'])
})

it('delays the stop of a broker while another is down, but not after an uninstall', async () => {
  await using pods = await install('stopping', {})
  using directory = mkdtempDisposableSync(join(tmpdir(), 'naru-hook-'))
  const logFile = join(directory.path, 'log')
  await startReady(pods, ['naru-0', 'naru-1', 'naru-2'])
  const last = pods.pod('naru-2')
  await using client = await connect(`${last.ip}:9092`)
  await client.admin.createTopic('orders', { partitions: 3, replicas: 3 })
  await client.admin.createTopic('scratch', { partitions: 3, replicas: 1 })
  await pods.preStop(last)

  await pods.stop(pods.pod('naru-0'))
  const probe = () => curl(`http://${last.ip}:9392/healthz/may-stop`)
  await expect.poll(probe, poll).toMatch(/no majority.*replicas: 3.*Waiting for nodes 0/)
  // The resolver rejects an empty label without asking a server.
  await pods.preStop(last, { guard: 'deleted..invalid' })
  // As in a deleted namespace, no pod is left but the one that waits.
  await pods.preStop(last, { running: [last] })
  let isDone = false
  const hook = pods.preStop(last, { logFile }).then(() => {
    isDone = true
  })
  await expect.poll(() => readFileSync(logFile, 'utf8'), poll).toContain('stop-delayed')
  expect(isDone).toBe(false)
  await startReady(pods, ['naru-0'])
  await hook
  expect(readFileSync(logFile, 'utf8')).not.toContain('stop-forced')

  const upgrade = ['upgrade', 'naru', chart, '-n', 'stopping', '--reuse-values', '--set']
  const services = () => kubernetes.kubectl(['get', '-n', 'stopping', '-o', 'name', 'services'])
  expect(await services()).toContain('naru-stop-guard')
  await kubernetes.helm([...upgrade, 'recovery.stopBrokers=true,broker.updateStrategy=OnDelete'])
  expect(await services()).not.toContain('naru-stop-guard')
})

it('runs a new cluster on dedicated controllers, with TLS and users', async () => {
  const values = {
    quorum: 'controllers',
    controllers: { replicas: 3 },
    broker: { replicas: 1 },
    tls: { secretName: 'tls' },
    auth: { usersSecret: 'users' },
    recovery: { brokers: [9001] },
  }
  const secrets = { tls: keystore('broker'), users: { users: 'admin:secret' } }
  await using pods = await install('dedicated', values, secrets)
  await startReady(
    pods,
    pods.pods.map(({ name }) => name),
  )
  const sasl = { mechanism: 'SCRAM-SHA-512', username: 'admin', password: 'secret' } as const
  const security = { ssl: { ca: authority.cert }, sasl }
  await using client = await connect(`${pods.pod('naru-0').ip}:9092`, security)
  await client.admin.createTopic('orders')
  const { voters } = await client.admin.cluster.quorum()
  expect(voters.map(({ nodeId }) => nodeId)).toEqual([9000, 9001, 9002])
  const metrics = `https://${pods.pod('naru-controller-9001').ip}:9392/metrics`
  expect(await curl(metrics)).toMatch(/ 401$/)
  await expect.poll(() => curl('-u', 'admin:secret', metrics), poll).toMatch(/controller_info/)

  const get = (kind: string, path: string) =>
    kubernetes.kubectl(['get', '-n', 'dedicated', kind, '-o', `jsonpath={.items[*].${path}}`])
  const peers = 'spec.ingress[0].from[*].podSelector.matchLabels.app\\.kubernetes\\.io/component'
  expect(await get('networkpolicies', peers)).toBe(
    'broker recovery controller broker recovery controller',
  )
  expect(await get('poddisruptionbudgets', 'metadata.name')).toBe('naru naru-controller')
  const claim = await get('pods', 'spec.volumes[0].persistentVolumeClaim.claimName')
  expect(claim).toBe('data-naru-controller-9001')
})

it('moves a release to dedicated controllers, as the guide describes', async () => {
  await using pods = await install('moving', { broker: { replicas: 1, voters: 1 } })
  await startReady(pods, ['naru-0'])
  const bootstrap = `${pods.pod('naru-0').ip}:9092`
  await using client = await connect(bootstrap, { retryTimeoutMs: 60_000 })
  await client.admin.createTopic('orders')
  const [add, , finish] = commandsOf('docs/reference/HELM-CHART.md', 'Moving an existing release')
  const upgrade = async (line = '') => {
    const args = line.replace('deploy/helm/naru', chart).replace('=3', '=1').split(' ').slice(1)
    await kubernetes.helm([...args, '-n', 'moving'])
    await pods.refresh()
  }
  await upgrade(add)
  await startReady(pods, ['naru-controller-9000'])
  expect(await naru(['quorum', 'move', '9000', '--yes', '-b', bootstrap])).toMatchObject({
    code: 0,
  })
  await upgrade(finish)
  await startReady(pods, ['naru-controller-9000', 'naru-0'])
  const { voters, soleRoles } = await client.admin.cluster.quorum()
  expect(voters).toMatchObject([{ nodeId: 9000 }])
  expect(soleRoles).toContainEqual({ nodeId: 0, role: 'broker' })
  expect(await client.admin.listTopics()).toMatchObject([{ name: 'orders' }])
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

it('runs hosts of shards with TLS, users, zones and node ports, and a registry with HTTPS', async () => {
  const registry = { enabled: true, replicas: 2, credentialsSecret: 'login', tlsSecret: 'https' }
  const values = {
    broker: { shards: 2, config: quickCoordinators },
    tls: { secretName: 'tls' },
    auth: { usersSecret: 'users' },
    zones: { enabled: true },
    external: { type: 'NodePort', firstNodePort: 31_000 },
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
  const sharded = () => curl('-u', 'admin:secret', metrics)
  await expect.poll(sharded, poll).toMatch(/node_id="10001".*rack="zone-1",shard="1"/)
  await pods.preStop(pods.pod('naru-1'))
  const mayStop = () => curl(`https://${ip}:9392/healthz/may-stop`)
  await expect.poll(mayStop, poll).toMatch(/ 200$/)
  const { ports } = pods.pod('naru-1').spec.containers[0]
  expect(ports).toHaveLength(13)
  for (const { containerPort } of ports) {
    const socket = createConnection(containerPort, ip)
    await once(socket, 'connect')
    socket.destroy()
  }

  using _ = await forwardNodePorts(kubernetes, 'secure', pods)
  for (const [protocol, offset] of [
    ['kafka', 0],
    ['grpc', 1],
  ] as const) {
    const addressOf = (pod: number, shard = 0) =>
      `${nodeAddress(pod)}:${31_100 + 100 * pod + 2 * shard + offset}`
    const security = { ssl: { ca: authority.cert }, sasl }
    await using outside = await connect(addressOf(0), { ...security, protocol })
    const advertised = async () =>
      (await outside.admin.cluster.describe()).brokers
        .map(({ host, port }) => `${host}:${port}`)
        .sort()
    await expect
      .poll(advertised, poll)
      .toEqual([0, 1, 2].flatMap((pod) => [addressOf(pod), addressOf(pod, 1)]).sort())
    const records = outside.consume('orders', { from: 'earliest', untilEnd: true })
    expect(await Array.fromAsync(records)).toHaveLength(3)
    const configs = await outside.admin.configs.describe({ kind: 'broker', name: '0' })
    const grpc = configs.find(({ name }) => name === 'naru.grpc.advertised.listeners')
    expect(grpc?.value).toBe(`${nodeAddress(0)}:31101`)
  }

  const registries = ['naru-registry-0', 'naru-registry-1']
  await startReady(pods, registries)
  // One of the two forwards the write to the other.
  for (const name of registries) {
    const url = `https://${pods.pod(name).ip}:8081/subjects/${name}/versions`
    const body = JSON.stringify({ schema: '"string"' })
    await expect.poll(() => curl('-u', 'admin:secret', '--json', body, url), poll).toMatch(/ 200$/)
  }
  expect(await pods.test()).toMatch(/Wrote and read 100 records\nhttps:.*:8081 is ready/)
  expect((await client.admin.listTopics()).map(({ name }) => name).join()).not.toContain(
    'helm-test',
  )
})
