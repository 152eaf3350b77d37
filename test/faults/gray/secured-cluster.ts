/** Three brokers with TLS, SCRAM and DNS names, each on its own network and disks. */
import { type Admin, type ClusterEvent, connect } from '@naru/client'
import { issueCertificate } from '@naru/platform/tls'
import type { ClusterBroker } from '../../support/cluster-broker.ts'
import { eventually } from '../../support/eventually.ts'
import type { TestCluster } from '../../support/test-cluster.ts'
import type { TestPki } from '../../support/test-pki.ts'
import { LoopDisk } from './loop-disk.ts'
import { hostNameOf, type RoutedNetwork } from './routed-network.ts'

export const topic = 'load'
export const sasl = { mechanism: 'SCRAM-SHA-512', username: 'admin', password: 'secret' } as const

/** The witness never fails, and only it has a gRPC listener, so the events are never stale. */
export const brokerIds = { witness: 1, oneDisk: 2, twoDisks: 3 } as const
const nodeIds = Object.values(brokerIds)
export const bootstrap = nodeIds.map((id) => `${hostNameOf(id)}:9092`).join(',')

/** Each disk holds the preferred leader of one partition. */
export const assignments = [
  { partition: 0, replicas: [1, 2, 3] },
  { partition: 1, replicas: [2, 3, 1] },
  { partition: 2, replicas: [3, 1, 2] },
  { partition: 3, replicas: [3, 2, 1] },
]
/** The only partition on the first of two disks, which also holds the metadata log. */
export const firstDiskPartition = 2

/** Configures a broker, and returns its disks. */
export async function configureBroker(
  broker: ClusterBroker,
  network: RoutedNetwork,
  pki: TestPki,
): Promise<LoopDisk[]> {
  const { id, settings } = broker
  const host = hostNameOf(id)
  const disks = [await LoopDisk.create(`disk-${id}a`)]
  if (id === brokerIds.twoDisks) disks.push(await LoopDisk.create(`disk-${id}b`))
  const request = { commonName: 'broker', hosts: [host], key: pki.broker.key }
  const keys = issueCertificate(request, pki.authority)
  const overrides = {
    'log.dirs': disks.map(({ logDirectory }) => logDirectory).join(','),
    listeners: 'CLIENT://:9092,BROKER://:9093,CONTROLLER://:9094',
    'advertised.listeners': `CLIENT://${host}:9092,BROKER://${host}:9093`,
    'inter.broker.listener.name': 'BROKER',
    'naru.client.listener.name': 'CLIENT',
    'controller.listener.names': 'CONTROLLER',
    'listener.security.protocol.map': 'CLIENT:SASL_SSL,BROKER:SSL,CONTROLLER:SSL',
    'controller.quorum.voters': nodeIds.map((id) => `${id}@${hostNameOf(id)}:9094`).join(','),
    'ssl.keystore.location': pki.writeKeystore(`${host}.pem`, keys),
    'ssl.truststore.location': pki.caFile,
    'listener.name.broker.ssl.client.auth': 'required',
    'sasl.enabled.mechanisms': sasl.mechanism,
    'naru.bootstrap.users': `${sasl.username}:${sasl.password}`,
  }
  settings.delete('naru.internal.listeners')
  for (const [key, value] of Object.entries(overrides)) settings.set(key, value)
  if (id === brokerIds.witness) settings.set('naru.grpc.listeners', ':9192')
  broker.wrapper = await network.addHost(id)
  return disks
}

/** Administers the cluster between faults, and follows its events. */
export class Operator implements AsyncDisposable {
  readonly events: ClusterEvent[] = []
  readonly #client: AsyncDisposable
  readonly #admin: Admin

  private constructor(client: AsyncDisposable & { admin: Admin }) {
    this.#client = client
    this.#admin = client.admin
  }

  static async connect(pki: TestPki): Promise<Operator> {
    return new Operator(await connect(bootstrap, { ssl: { ca: pki.authority.cert }, sasl }))
  }

  async follow(onEvent: (event: ClusterEvent) => void): Promise<void> {
    for await (const event of this.#admin.cluster.events({ follow: true })) {
      this.events.push(event)
      onEvent(event)
    }
  }

  async createTopic(cluster: TestCluster): Promise<void> {
    await this.#admin.createTopic(topic, { assignments })
    const broker = cluster.broker(brokerIds.twoDisks)
    const moves = assignments.map(({ partition }) => {
      const path = broker.logDirectories[partition === firstDiskPartition ? 0 : 1] as string
      return { topic, partition, path }
    })
    await this.#until('the replicas are on their disks', async () => {
      await this.#admin.logDirectories.move(broker.id, moves)
      return moves.every(({ partition, path }) =>
        broker.directoryOf(`${topic}-${partition}`).startsWith(path),
      )
    })
  }

  waitForFullIsr(): Promise<void> {
    return this.#until('all replicas are in sync', async () => {
      const partitions = await this.#admin.partitions.list([topic])
      return partitions.every(({ isr, replicas }) => isr.length === replicas.length)
    })
  }

  /** Gives every broker its leaderships back, and one of them the controller role. */
  assignRoles(controllerId: number): Promise<void> {
    return this.#until(`the preferred replicas and controller ${controllerId} lead`, async () => {
      const partitions = await this.#admin.partitions.list([topic])
      if (partitions.some(({ leader, replicas }) => leader !== replicas[0]))
        await this.#admin.partitions.elect('preferred', null)
      else if ((await this.#admin.cluster.quorum()).leader !== controllerId)
        await this.#admin.cluster.transferLeader(controllerId)
      else return true
      return false
    })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#client[Symbol.asyncDispose]()
  }

  /** Retries after errors too, because the controller may change on a loaded machine. */
  async #until(description: string, attempt: () => Promise<boolean>): Promise<void> {
    let lastError = ''
    const check = async () => {
      try {
        return (await attempt()) || undefined
      } catch (error) {
        lastError = ` (${error})`
        return undefined
      }
    }
    await eventually(() => `${description}${lastError}`, check)
  }
}
