/** Creates and deletes the topic and the schemas of a stream or table. */

import { NaruError } from '@naru/client'
import { checkUnprotected } from '@naru/client/internal'
import { SchemaRegistryError } from '@naru/serdes'
import { topicOfSubject } from '@naru/service-kit'
import type { StatementPlan } from '../../engine/plan.ts'
import { deadLetterTopicOf } from '../../topology/failure-policy.ts'
import type { Backend } from '../backend.ts'
import type { Session } from '../session.ts'
import { environmentOf } from './planning.ts'

/**
 * A subject can be an alias of another topic's subject, which the registry then changes instead.
 * The caller needs the permission on that topic too.
 */
export async function authorizeAliases(
  { registry }: Backend,
  { registerSchemas = [], deleteSubjects = [] }: StatementPlan,
  { caller }: Session,
): Promise<void> {
  if (registry === undefined || !caller.isAuthenticated) return
  const authorize = async (operation: 'WRITE' | 'DELETE', subject: string) => {
    const { alias } = (await registry.getConfig(subject)) ?? {}
    if (alias) await caller.requireTopics(operation, [topicOfSubject(alias)])
  }
  for (const { subject } of registerSchemas) await authorize('WRITE', subject)
  for (const subject of deleteSubjects) await authorize('DELETE', subject)
}

/** Returns false if the topic has been created since the statement was planned. */
export async function createData(
  { context, registry, log }: Backend,
  { createTopic, createDeadLetterTopic, registerSchemas = [] }: StatementPlan,
  { caller }: Session,
  onFailure: (undo: () => Promise<unknown>) => void,
): Promise<boolean> {
  const { admin } = context.client
  // A statement on another server may have come to rely on what this one created.
  const unlessUsed = (isUse: (topic: string) => boolean, undo: () => Promise<unknown>) =>
    onFailure(async () => {
      await log.catchUp()
      const { sources, queries } = log.catalog
      const isUsed =
        sources.values().some(({ topic }) => isUse(topic)) ||
        queries.values().some(({ properties }) => isUse(deadLetterTopicOf(properties) ?? ''))
      if (!isUsed) await undo()
    })
  for (const topic of [createTopic, createDeadLetterTopic]) {
    if (topic === undefined) continue
    const { name, partitions, replicas = -1, configs } = topic
    try {
      // As the caller, whom the brokers then charge and name in their audit log.
      await caller.client.admin.createTopic(name, { partitions, replicas, configs })
    } catch (error) {
      if (NaruError.is(error) && error.kafka?.name === 'TOPIC_ALREADY_EXISTS') return false
      throw error
    }
    unlessUsed(
      (used) => used === name,
      () => admin.deleteTopic(name),
    )
    await admin.describeTopic(name)
  }
  if (registry === undefined) return true
  for (const { subject, schema } of registerSchemas) {
    const before: number[] = (await registry.listVersions(subject).catch(ignoreNotFound)) ?? []
    await registry.register(subject, schema)
    unlessUsed(
      (used) => subject === `${used}-key` || subject === `${used}-value`,
      async () => {
        const { version } = (await registry.lookup(subject, schema)) ?? {}
        if (version !== undefined && !before.includes(version))
          await registry.deleteVersion(subject, version)
      },
    )
  }
  return true
}

/** `deleteData` runs only after the source has been dropped, which is too late to refuse. */
export async function checkDeletable({ context }: Backend, { deleteTopic: topic }: StatementPlan) {
  if (topic !== undefined)
    await checkUnprotected(context.client.admin.configs, topic, `delete topic ${topic}`)
}

export async function deleteData(
  backend: Backend,
  { deleteTopic, deleteSubjects = [] }: StatementPlan,
  session: Session,
): Promise<void> {
  const { admin } = backend.context.client
  const { caller } = session
  // Calls the registry as the caller. With the server's credentials, a caller could set an alias
  // after `authorizeAliases`, and so delete the subject of another topic.
  const { registry } = environmentOf(backend, session)
  if (deleteTopic !== undefined && (await admin.findTopic(deleteTopic)))
    await caller.client.admin.deleteTopic(deleteTopic)
  for (const subject of deleteSubjects) await registry?.deleteSubject(subject).catch(ignoreNotFound)
}

function ignoreNotFound(error: unknown): undefined {
  if (!(error instanceof SchemaRegistryError && error.status === 404)) throw error
}
