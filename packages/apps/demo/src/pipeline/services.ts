/** Provides the services of the pipeline: those of the cluster, and its own for the others. */

import { abortable } from '@naru/async'
import { secureFetch } from '@naru/client'
import { createTemporaryDirectory, isolatedEnv, TemporaryServices } from '@naru/launcher'
import { securityOf } from '../cluster/connection.ts'
import type { DemoCluster } from '../cluster/demo-cluster.ts'
import { localFiles, type WorkerFiles } from '../cluster/worker-files.ts'
import type { DemoResources } from '../demo-resources.ts'
import type { DemoRun } from '../run-demo.ts'
import { stallTimeoutMs } from '../wait.ts'
import { ServiceClient } from './http.ts'

const names = ['registry', 'rest', 'sql', 'connect'] as const
type Name = (typeof names)[number]

/** Disposal kills the services that the demo has started. */
export interface Services extends AsyncDisposable {
  /** These clients send no further requests after Ctrl-C. */
  readonly clients: Readonly<Record<Name, ServiceClient>>
  /** Clients for the cleanup, of only those services that outlive the demo. */
  readonly shared: Readonly<Partial<Record<Name, ServiceClient>>>
  readonly files: WorkerFiles
}

export async function openServices(
  { cluster, resources, signal }: DemoRun,
  executable: string,
  onStep: (text: string) => void,
): Promise<Services> {
  const running = names.filter((name) => usableUrl(cluster, name) !== undefined)
  const missing = names.filter((name) => !running.includes(name))
  if (running.length > 0) onStep(`using the running services: ${running.join(', ')}`)
  if (missing.length > 0) {
    const note = 'console' in cluster.services ? ' (the console shows only their topics)' : ''
    onStep(`starting services for this run: ${missing.join(', ')}${note}`)
  }
  await using stack = new AsyncDisposableStack()
  const { path, reaperPipe } = stack.use(await createTemporaryDirectory('naru-pipeline-'))
  const env = { ...isolatedEnv(), NARU_COMMAND_CONFIG: cluster.commandConfig }
  const launch = { executable, env, reaperPipe, startupTimeoutMs: stallTimeoutMs }
  const own = stack.use(new TemporaryServices(cluster.bootstrap, path, launch))
  const fetch = secureFetch(securityOf(cluster))
  const isolation = isolatingSettings(resources)
  const shared: Partial<Record<Name, ServiceClient>> = {}
  const open = async (name: Name, ...settings: string[]) => {
    let url = usableUrl(cluster, name)
    if (url !== undefined) shared[name] = new ServiceClient(url, fetch)
    url ??= (await abortable(own.start(name, [...isolation[name], ...settings]), signal)).url
    return new ServiceClient(url, fetch, signal)
  }
  const registry = await open('registry')
  const link = `schema.registry.url=${registry.url}`
  const [rest, sql, connect] = await Promise.all([
    open('rest', link),
    open('sql', `ksql.${link}`),
    open('connect', link, `file.allowed.paths=${path}`),
  ])
  const files = (shared.connect && cluster.workerFiles) ?? localFiles(path)
  return Object.assign(stack.move(), { clients: { registry, rest, sql, connect }, shared, files })
}

/** Every service needs the registry for Avro, and a running one cannot be linked to the demo's. */
function usableUrl({ services, workerFiles }: DemoCluster, name: Name): string | undefined {
  const isUsable = 'registry' in services && (name !== 'connect' || workerFiles !== undefined)
  return isUsable ? services[name]?.url : undefined
}

/**
 * Gives each service groups and topics of this run. With the defaults, it would adopt the state of
 * a service that the user has stopped, and run that user's queries and connectors.
 */
function isolatingSettings(resources: DemoResources): Record<Name, string[]> {
  const own = (key: string) => {
    const name = `_${resources.name}.${key}`
    resources.claim(name)
    return `${key}=${name}`
  }
  resources.claimPrefix(`_naru-sql.${resources.id}.`)
  return {
    registry: ['kafkastore.topic', 'schema.registry.group.id'].map(own),
    rest: [own('idempotency.topic')],
    sql: [`ksql.service.id=${resources.id}`, own('ksql.logging.processing.topic.name')],
    connect: [
      'group.id',
      'config.storage.topic',
      'offset.storage.topic',
      'status.storage.topic',
    ].map(own),
  }
}
