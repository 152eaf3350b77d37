/** Finds and controls the containers of the repository's docker-compose.yml. */

import { assert } from '@naru/base'
import { type BrokerControl, isListening, pauseWith } from '@naru/launcher'
import { services } from '@naru/launcher/services'
import { addressesOf, type RunningCluster } from './demo-cluster.ts'
import { docker } from './docker.ts'
import { containerFiles } from './worker-files.ts'

/** One entry of `docker inspect`. */
interface Container {
  readonly Id: string
  readonly State: { readonly Running: boolean }
  readonly Config: {
    readonly Env: readonly string[] | null
    readonly Labels: Readonly<Record<string, string>>
  }
  readonly HostConfig: {
    readonly PortBindings: Record<string, { HostIp: string; HostPort: string }[] | null> | null
  }
  readonly Mounts: readonly { readonly Destination: string }[]
}

/** The listener of a broker for clients on the host. */
const hostListener = '19092/tcp'
const volume = '/data'

/** Finds the Compose project on this machine that has a broker on one of `ports`. */
export async function findComposeCluster(
  ports: readonly number[],
): Promise<RunningCluster | undefined> {
  // Docker can be slow to respond, and a request wakes the virtual machine of Docker Desktop.
  if (!(await Promise.all(ports.map(isListening))).includes(true)) return undefined
  // Docker may be missing or stopped.
  const all = await listLocalContainers().catch(() => [])
  const seed = all.find((it) => it.State.Running && ports.includes(portOf(it, hostListener) ?? 0))
  if (seed === undefined) return undefined
  const project = all.filter((it) => labelOf(it, 'project') === labelOf(seed, 'project'))
  const identified = (await Promise.all(project.map(identifyBroker))).flat()
  const clusterId = identified.find(({ container }) => container === seed)?.clusterId
  if (clusterId === undefined) return undefined
  const brokers = identified
    .filter((broker) => broker.clusterId === clusterId)
    .sort((a, b) => a.nodeId - b.nodeId)
  return {
    kind: 'Docker Compose',
    clusterId,
    bootstrap: addressesOf(brokers),
    isSecure: seed.Mounts.some(({ Destination }) => Destination === '/security'),
    listeners: brokers,
    nodeIds: brokers.map(({ nodeId }) => nodeId),
    stoppedIds: brokers.filter((it) => !it.container.State.Running).map(({ nodeId }) => nodeId),
    control: controlOf(new Map(brokers.map(({ nodeId, container }) => [nodeId, container.Id]))),
    ...servicesOf(project.filter(({ State }) => State.Running)),
  }
}

/** Empty if DOCKER_HOST or the current context selects an engine over the network. */
async function listLocalContainers(): Promise<Container[]> {
  const ofContext = await docker('context', 'inspect', '--format', '{{.Endpoints.docker.Host}}')
  const endpoints = [ofContext, process.env['DOCKER_HOST'] || ofContext]
  if (!endpoints.every((endpoint) => endpoint.startsWith('unix://'))) return []
  const ids = await docker(
    'ps',
    '--all',
    '--quiet',
    '--filter=label=com.docker.compose.oneoff=False',
  )
  return ids === '' ? [] : JSON.parse(await docker('inspect', ...ids.split('\n')))
}

/** Reads the ids from the broker's disk, which also works if its container is stopped. */
async function identifyBroker(container: Container) {
  const port = portOf(container, hostListener)
  if (port === undefined || !/^broker-\d+$/.test(labelOf(container, 'service'))) return []
  // The output is a tar archive, which has the text of the file as it is.
  const text = await docker('cp', `${container.Id}:${volume}/meta.properties`, '-').catch(() => '')
  const clusterId = /\bcluster\.id=(.+)/.exec(text)?.[1]
  return [{ container, port, clusterId, nodeId: Number(/\bnode\.id=(\d+)/.exec(text)?.[1]) }]
}

function servicesOf(
  containers: readonly Container[],
): Pick<RunningCluster, 'services' | 'workerFiles'> {
  const byName = new Map(containers.map((container) => [labelOf(container, 'service'), container]))
  const entries = services.flatMap(({ name, defaultPort }) => {
    const container = byName.get(name)
    const port = container && portOf(container, `${defaultPort}/tcp`)
    return port === undefined ? [] : [[name, { url: `http://localhost:${port}` }]]
  })
  const worker = byName.get('connect')
  return {
    services: Object.fromEntries(entries),
    workerFiles: worker?.Config.Env?.includes(`CONNECT_FILE_ALLOWED_PATHS=${volume}`)
      ? containerFiles(worker.Id, volume)
      : undefined,
  }
}

function controlOf(containerIds: ReadonlyMap<number, string>): BrokerControl {
  const idOf = (nodeId: number) => {
    const id = containerIds.get(nodeId)
    assert(id !== undefined, `Broker ${nodeId} has no container`)
    return id
  }
  return {
    /** `docker kill` returns late, so the exit time is read from the container state. */
    async kill(nodeId) {
      await docker('kill', idOf(nodeId))
      return Date.parse(await docker('inspect', '--format', '{{.State.FinishedAt}}', idOf(nodeId)))
    },
    pause: (nodeId) =>
      pauseWith(() => docker('pause', idOf(nodeId)), ['docker', 'unpause', idOf(nodeId)]),
    stop: async (nodeId) => void (await docker('stop', idOf(nodeId))),
    restart: async (nodeId) => void (await docker('start', idOf(nodeId))),
  }
}

/** A container that other machines can reach is not taken for part of a development cluster. */
function portOf({ HostConfig }: Container, containerPort: string): number | undefined {
  const bindings = HostConfig.PortBindings?.[containerPort] ?? []
  const isPrivate = bindings.every(({ HostIp }) => HostIp === '127.0.0.1')
  return isPrivate && bindings[0] !== undefined ? Number(bindings[0].HostPort) : undefined
}

function labelOf({ Config }: Container, name: 'project' | 'service'): string {
  return Config.Labels[`com.docker.compose.${name}`] ?? ''
}
