/** A cluster, the route by which gRPC clients reach it, and the faults that can strike both. */
import { setTimeout as sleep } from 'node:timers/promises'
import { TcpProxy } from '@naru/fakes'
import type { ClusterBroker } from '../../support/cluster-broker.ts'
import { eventually } from '../../support/eventually.ts'
import { type ProxyName, servesGrpc, startProxy } from '../../support/grpc-proxies.ts'
import { TestCluster } from '../../support/test-cluster.ts'
import { TestPki } from '../../support/test-pki.ts'

export const faults = ['killed', 'frozen', 'restarted', 'half-open'] as const
export type Fault = (typeof faults)[number]
export type Route = 'direct' | ProxyName
export type Security = 'plain' | 'secured'

export interface Deployment extends AsyncDisposable {
  readonly cluster: TestCluster
  /** One in front of each broker's gRPC port. */
  readonly brokerRelays: readonly TcpProxy[]
  readonly proxyRelay: TcpProxy | undefined
  /** The value of `NARU_GRPC`. */
  readonly addresses: string
  /** The variables for TLS and the login. */
  readonly env: NodeJS.ProcessEnv
}

export interface Outage {
  readonly target: string
  begin(): unknown
  end?(): Promise<void>
}

export async function deploy(route: Route, security: Security): Promise<Deployment> {
  await using stack = new AsyncDisposableStack()
  const pki = security === 'secured' ? stack.use(new TestPki()) : undefined
  const settings = pki && {
    ...pki.settings,
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,GRPC:SASL_SSL',
    'sasl.enabled.mechanisms': 'SCRAM-SHA-256',
    'naru.bootstrap.users': 'alice:alice-secret',
  }
  const login = { NARU_GRPC_USERNAME: 'alice', NARU_GRPC_PASSWORD: 'alice-secret' }
  const env = pki ? { ...login, NARU_GRPC_CA: pki.caFile } : {}
  const cluster = stack.use(await TestCluster.prepare({ settings: settings ?? {} }))
  await cluster.enableGrpc()
  await cluster.startAll()
  const relayTo = async (port: number) =>
    stack.use(await TcpProxy.start({ host: '127.0.0.1', port }))
  const brokerRelays = await Promise.all(cluster.brokers.map(({ grpcPort }) => relayTo(grpcPort)))
  const ports = brokerRelays.map(({ port }) => port)
  // A broker loads gRPC on its first connection, and a new client waits for only ten seconds.
  for (const port of ports)
    await eventually(`gRPC on port ${port}`, async () => (await servesGrpc(port, pki)) || undefined)
  const proxy = route === 'direct' ? undefined : stack.use(await startProxy(route, ports, pki))
  const proxyRelay = proxy && (await relayTo(proxy.port))
  const addresses = (proxyRelay ? [proxyRelay.port] : ports)
    .map((port) => `localhost:${port}`)
    .join()
  return Object.assign(stack.move(), { cluster, brokerRelays, proxyRelay, addresses, env })
}

/** The outages that together bring a fault to every program, whichever broker it uses. */
export function outagesOf(
  fault: Fault,
  { cluster, brokerRelays, proxyRelay }: Deployment,
): Outage[] {
  if (fault === 'half-open') {
    const brokers = { target: 'all brokers', begin: () => dropConnections(brokerRelays) }
    const proxy = { target: 'the proxy', begin: () => proxyRelay?.dropConnections() }
    return proxyRelay ? [brokers, proxy] : [brokers]
  }
  const action = ({ killed: 'kill', frozen: 'pause', restarted: 'stop' } as const)[fault]
  return cluster.brokers.map((broker) => ({
    target: `broker ${broker.id}`,
    begin: () => broker[action](),
    end: () => recover(cluster, broker),
  }))
}

/** Loses the responses first, so that producers have to retry writes that have succeeded. */
async function dropConnections(relays: readonly TcpProxy[]): Promise<void> {
  for (const relay of relays) relay.downstream.block()
  await sleep(500)
  for (const relay of relays) {
    relay.dropConnections()
    relay.downstream.heal()
  }
}

async function recover(cluster: TestCluster, broker: ClusterBroker): Promise<void> {
  await (broker.isRunning ? broker.resume() : broker.start())
  await eventually(`broker ${broker.id} is in sync`, async () => {
    const views = await Promise.all(cluster.brokers.map((each) => cluster.topicsSeenBy(each)))
    const isInSync = views.every((topics) =>
      topics
        ?.flatMap(({ partitions }) => partitions)
        .every(({ isrNodes, replicaNodes }) => isrNodes.length === replicaNodes.length),
    )
    return isInSync || undefined
  })
}
