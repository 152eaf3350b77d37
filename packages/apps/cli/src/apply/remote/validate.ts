/** Asks the servers whether they would accept the changes of a plan. */
import { mapConcurrently } from '@naru/async'
import { messageOf } from '@naru/cli-kit'
import type { AclOperation } from '@naru/client'
import { contextOf } from '@naru/serdes/internal'
import type { Change } from '../plan/change.ts'
import { topicOf } from '../plan/ownership.ts'
import type { Path, Registration } from '../state.ts'
import { sendToBroker } from './execute.ts'
import type { Reading } from './observe.ts'
import { concurrency, type Session } from './session.ts'

export async function validate(reading: Reading, changes: readonly Change[]): Promise<void> {
  const { session, findings } = reading
  await mapConcurrently(changes, concurrency, async (change) => {
    try {
      await sendToBroker(session.client, change, { validateOnly: true })
      const messages = await askRegistry(session, change, changes)
      findings.problems.push(...messages.map((message) => ({ path: change.path, message })))
    } catch (error) {
      findings.add(pathOf(change, messageOf(error)), session.asFailure(error))
    }
  })
  await checkPermissions(reading, changes)
  await checkVisibility(reading, changes)
}

/**
 * A topic that the caller may not describe looks absent, so the plan creates it. If the dry run of
 * that is denied too, the topic may well exist. This reports a problem instead of a difference.
 */
async function checkVisibility({ session, findings }: Reading, changes: readonly Change[]) {
  const denied = new Set(findings.denials.map(({ path }) => `${path}`))
  const names = changes
    .filter(({ request, path }) => request.type === 'createTopic' && denied.has(`${path}`))
    .map(({ name }) => name)
  if (names.length === 0) return
  for (const [name, operations] of await session.client.admin.acls.topicOperations(names)) {
    const message = `Cannot tell whether topic ${name} exists without DESCRIBE on it`
    if (!operations.includes('DESCRIBE'))
      findings.problems.push({ path: ['topics', name], message })
  }
}

/** The field that a broker's message is about. */
function pathOf({ request, path }: Change, message: string): Path {
  const mentioned = (configs: object) =>
    Object.keys(configs)
      .filter((key) => message.includes(key))
      .sort((a, b) => b.length - a.length)
      .slice(0, 1)
  if (request.type === 'alterConfigs' || request.type === 'alterQuotas')
    return [...path, ...mentioned(request.changes)]
  if (request.type !== 'createTopic') return path
  if (message.includes('INVALID_REPLICATION_FACTOR')) return [...path, 'replicas']
  if (message.includes('INVALID_PARTITIONS')) return [...path, 'partitions']
  return [...path, ...mentioned(request.topic.configs).flatMap((key) => ['configs', key])]
}

/**
 * Returns why the registry would reject a change. The planner has checked the schemas locally, but
 * only the registry knows about modes such as READONLY, rules and reserved fields.
 */
async function askRegistry(session: Session, { request, name }: Change, all: readonly Change[]) {
  if (!/Schema$|Registry$/.test(request.type)) return []
  return session.withRegistry(`change ${name || 'the registry'}`, async (registry) => {
    const context = contextOf(name)
    const mode =
      (name === '' ? undefined : await registry.getMode(name)) ??
      (await registry.getMode(context && `:${context}:`))
    const isRegistration = request.type === 'registerSchema'
    if (mode?.startsWith('READONLY') || (mode === 'IMPORT' && isRegistration))
      return [`${name || 'The registry'} is in the mode ${mode}`]
    if (!isRegistration || dependsOnPlan(request.registration, all)) return []
    const { messages } = await registry.checkCompatibility(name, request.registration.schema)
    // The plan may suspend the subject's compatibility level for this registration. An
    // incompatibility is then intended, and only an error of the call above is a problem.
    return request.suspendedConfig === undefined ? messages : []
  })
}

/** Whether an earlier change could alter the registry's verdict. */
function dependsOnPlan(registration: Registration, changes: readonly Change[]): boolean {
  const { subject, schema } = registration
  for (const { request, name } of changes) {
    // An empty name is the whole registry, and a name that ends with a colon is a context.
    if (request.type === 'configureRegistry' && (name === subject || /^$|:$/.test(name)))
      return true
    if (request.type !== 'registerSchema') continue
    if (request.registration === registration) break
    if (name === subject || schema.references?.some((it) => name.endsWith(it.subject))) return true
  }
  return false
}

/** What a request without a dry run needs: an operation on a topic, or else on the cluster. */
function needOf({ request, name }: Change, session: Session): [AclOperation, string?] | undefined {
  // If a service's URL has credentials, the request runs as that user, whose ACLs are unknown.
  const isOwn = (service: 'registry' | 'connect') => !session.urlOf(service)?.includes('@')
  const onSubject = (operation: AclOperation): [AclOperation, string?] | undefined => {
    if (!isOwn('registry')) return undefined
    return topicOf(name) === '' ? ['ALTER_CONFIGS'] : [operation, topicOf(name)]
  }
  switch (request.type) {
    case 'deleteTopic':
      return ['DELETE', name]
    case 'setPassword':
    case 'deleteCredentials':
    case 'createAcls':
    case 'deleteAcls':
      return ['ALTER']
    case 'deleteConnector':
      return isOwn('connect') ? ['ALTER'] : undefined
    case 'configureRegistry':
      return onSubject('ALTER_CONFIGS')
    case 'registerSchema':
      return onSubject('WRITE')
    case 'deleteSchema':
      return onSubject('DELETE')
    default:
      return undefined
  }
}

async function checkPermissions({ session, findings }: Reading, changes: readonly Change[]) {
  const { acls } = session.client.admin
  const needs = changes.flatMap((change) => {
    const [operation, topic] = needOf(change, session) ?? []
    // A broker reports no operations for a name that is invalid for a topic.
    const isKnown = operation !== undefined && /^[\w.-]{0,249}$/.test(topic ?? '')
    return isKnown ? { path: change.path, operation, topic } : []
  })
  if (needs.length === 0) return
  const topics = [...new Set(needs.flatMap(({ topic }) => topic ?? []))]
  const onCluster = await acls.clusterOperations()
  const onTopics = topics.length === 0 ? undefined : await acls.topicOperations(topics)
  for (const { path, operation, topic } of needs) {
    if ((topic === undefined ? onCluster : onTopics?.get(topic))?.includes(operation)) continue
    const resource = topic === undefined ? 'the cluster' : `topic ${topic}`
    findings.denials.push({ path, message: `The change needs ${operation} on ${resource}` })
  }
}
