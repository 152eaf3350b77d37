/** The resources that belong to the platform, and those that pruning never touches. */
import { mirrorStateConfig } from '@naru/model'
import { grantees, userOf } from '../../security/service-acls.ts'
import type { Observation } from '../state.ts'
import type { Planning } from './change.ts'

const streamsSuffix = /-(changelog|repartition)$/
const manifestSuffix = '-streams-manifest'
const storePrefix = 'naru-store-'

/** A service writes each topic of its state with a transactional id that names the topic. */
export function serviceTopicsOf(
  topics: readonly string[],
  transactionalIds: readonly string[],
): Set<string> {
  const writers = new Set(transactionalIds)
  const applications = topics
    .filter((name) => name.endsWith(manifestSuffix))
    .map((name) => name.slice(0, 1 - manifestSuffix.length))
  const isServiceTopic = (name: string) =>
    /^_|(^|[._-])connect-(configs|offsets|status)$|\.redriven$/.test(name) ||
    writers.has(storePrefix + name) ||
    name.endsWith(manifestSuffix) ||
    (streamsSuffix.test(name) && applications.some((prefix) => name.startsWith(prefix)))
  return new Set(topics.filter(isServiceTopic))
}

/** Whether a topic counts as the platform's only because its name starts with `_`. */
export function isPresumedServiceTopic(name: string): boolean {
  return /^_(?!_|(naru|confluent|mirror)-|(schemas|idempotency_keys)$)/.test(name)
}

/** The topic whose permissions a subject has. */
export function topicOf(subject: string): string {
  return subject.replace(/^:\.[^:]*:/, '').replace(/(?<=.)-(key|value)$/, '')
}

export function isServiceSubject(subject: string, { serviceTopics }: Observation): boolean {
  return serviceTopics.has(topicOf(subject)) || subject === ':.__GLOBAL:'
}

/** Also keeps what Kafka Streams, a mirror or the first worker of a queue may have created. */
export function isPrunableTopic(name: string, { declared, observed }: Planning): boolean {
  const configs = observed.topics?.get(name)?.configs ?? {}
  const matches = (pattern: string) =>
    pattern.endsWith('*') ? name.startsWith(pattern.slice(0, -1)) : name === pattern
  return !(
    observed.serviceTopics.has(name) ||
    observed.hiddenTopics.includes(name) ||
    streamsSuffix.test(name) ||
    configs['errors.deadletterqueue.group.enable'] === 'true' ||
    (configs[mirrorStateConfig] ?? 'none') !== 'none' ||
    declared.unmanagedTopics?.some(matches)
  )
}

export const servicePrincipals: ReadonlySet<string> = new Set(
  grantees.map((grantee) => `User:${userOf(grantee)}`),
)

/** Whether pruning may delete the credentials of a principal. */
export function isPrunablePrincipal(principal: string, { caller }: Observation): boolean {
  return principal !== caller.principal && !servicePrincipals.has(principal)
}
