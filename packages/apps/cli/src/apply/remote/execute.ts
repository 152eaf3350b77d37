/** Applies one change of a plan, by a request to the brokers, the schema registry or Connect. */
import { sleep } from '@naru/base'
import { exitCodes, Failure } from '@naru/cli-kit'
import type { Acl, Client } from '@naru/client'
import { systemClock } from '@naru/platform'
import type { RegistryConfig, SchemaRegistryClient } from '@naru/serdes'
import { connectorPath } from '../../connect/worker-connection.ts'
import type { Secrets } from '../file/secrets.ts'
import type { Change, Request } from '../plan/change.ts'
import type { ConnectorState } from '../state.ts'
import { type ConnectorStatus, redactorOf, stateOf } from './read-services.ts'
import type { Session } from './session.ts'

/** The controller's limit. */
const maxAclsPerRequest = 10_000
const verbs = { running: 'resume', paused: 'pause', stopped: 'stop' }

/** Sends a request that has a dry run, and ignores any other. */
export async function sendToBroker(
  { admin }: Client,
  { name, request }: Change,
  options: { readonly validateOnly: boolean },
): Promise<unknown> {
  switch (request.type) {
    case 'createTopic': {
      const { partitions = -1, replicas = -1, configs } = request.topic
      return admin.createTopic(name, { partitions, replicas, configs, ...options })
    }
    case 'createPartitions':
      return admin.createPartitions(name, request.partitions, options)
    case 'alterConfigs':
      return admin.configs.alter(request.resource, request.changes, options)
    case 'alterQuotas':
      return admin.quotas.alter(request.entity, request.changes, options)
    default:
      return undefined
  }
}

export async function execute(
  session: Session,
  secrets: Secrets,
  change: Change,
): Promise<unknown> {
  const { admin } = session.client
  const { action, kind, name, request } = change
  const operation = `${action} ${kind} ${name}`.trim()
  switch (request.type) {
    case 'deleteTopic':
      return admin.deleteTopic(name)
    case 'setPassword': {
      const { password, ...options } = request.user
      return admin.users.setPassword(name, secrets.reveal(password), options)
    }
    case 'deleteCredentials':
      return admin.users.delete(name, { mechanisms: request.mechanisms })
    case 'createAcls':
      return inBatches(request.acls, 'DENY', (acls) => admin.acls.create(acls))
    case 'deleteAcls':
      return inBatches(request.acls, 'ALLOW', (acls) => admin.acls.delete(acls))
    case 'configureRegistry':
      return session.withRegistry(operation, (registry) =>
        request.replaces
          ? replaceConfig(registry, name, request.config)
          : registry.setConfig(request.config, request.subject),
      )
    case 'registerSchema':
      return session.withRegistry(operation, (registry) => register(registry, request))
    case 'deleteSchema':
      return session.withRegistry(operation, (it) => it.deleteVersion(name, request.version))
    case 'createConnector':
    case 'configureConnector': {
      const { config: declared, state = 'running' } = request.connector
      const config = secrets.revealAll(declared)
      const creation = { name, config, initial_state: state.toUpperCase() }
      const call =
        request.type === 'createConnector'
          ? { method: 'POST', path: '/connectors', body: creation }
          : { method: 'PUT', path: connectorPath(name, '/config'), body: config }
      return session.callWorker(operation, call).catch((error: Failure) => {
        throw error.withMessage(redactorOf(declared, secrets)(error.message), {})
      })
    }
    case 'setConnectorState':
      return setState(session, name, request.state)
    case 'deleteConnector':
      return session.callWorker(operation, { method: 'DELETE', path: connectorPath(name) })
    default:
      return sendToBroker(session.client, change, { validateOnly: false })
  }
}

/**
 * Sends ACLs in as many requests as they need, starting with the permission `first`. Denials are
 * created first and deleted last, so that no access is allowed between two requests that is denied
 * both before and after the change.
 */
async function inBatches(
  acls: readonly Acl[],
  first: Acl['permission'],
  send: (batch: Acl[]) => Promise<unknown>,
): Promise<void> {
  const rank = ({ permission }: Acl) => Number(permission !== first)
  const ordered = acls.toSorted((a, b) => rank(a) - rank(b))
  while (ordered.length > 0) await send(ordered.splice(0, maxAclsPerRequest))
}

/** Deletes the config and sets it again, because an update cannot remove `compatibility`. */
async function replaceConfig(
  registry: SchemaRegistryClient,
  subject: string,
  config: RegistryConfig,
) {
  await registry.deleteConfig(subject)
  if (Object.values(config).some((value) => value !== undefined))
    await registry.setConfig(config, subject)
}

async function register(
  registry: SchemaRegistryClient,
  { registration, suspendedConfig }: Extract<Request, { type: 'registerSchema' }>,
): Promise<void> {
  const { subject, schema, version } = registration
  // If this process ends here, the next run finds the subject's config changed, and restores it.
  if (suspendedConfig) await registry.setConfig({ compatibility: 'NONE' }, subject)
  try {
    await registry.register(subject, schema)
  } finally {
    if (suspendedConfig) await replaceConfig(registry, subject, suspendedConfig)
  }
  // Later schemas of the plan refer to this one by its predicted version, so that must be right.
  const actual = (await registry.lookup(subject, schema)).version
  if (actual === version) return
  const message = `The schema became version ${actual} of ${subject}, instead of ${version}`
  throw new Failure('REGISTRY_REJECTED', message)
}

/**
 * Requests a state, and waits for it. A connector is reported as running until its tasks have
 * stopped, so a `naru diff` right afterwards would otherwise still find a difference.
 */
async function setState(session: Session, name: string, state: ConnectorState): Promise<void> {
  const operation = `${verbs[state]} connector ${name}`
  const path = connectorPath(name, `/${verbs[state]}`)
  await session.callWorker(operation, { method: 'PUT', path })
  const deadlineMs = systemClock.monotonic() + session.options.timeout
  const status = { path: connectorPath(name, '/status') }
  while (stateOf(await session.callWorker<ConnectorStatus>(operation, status)) !== state) {
    if (systemClock.monotonic() > deadlineMs) {
      const message = `Connector ${name} has accepted the request, but is not yet ${state}`
      throw new Failure('CONNECT_UNAVAILABLE', message, { exitCode: exitCodes.timedOut })
    }
    await sleep(systemClock, 100)
  }
}
