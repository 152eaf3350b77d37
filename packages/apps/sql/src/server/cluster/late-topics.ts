/**
 * The topics in which queries keep their late rows by default. They have the prefix of the internal
 * topics, so the server needs no further ACL, and no ACL on a query's sink reveals its input.
 */
import { NaruError } from '@naru/client'
import type { PersistentQuery } from '../../catalog/catalog.ts'
import { namedLateTopicOf } from '../../engine/side-topics.ts'
import { type ClusterContext, namePrefix, type SqlConfig, storedProperties } from '../config.ts'
import type { CommandLog } from './command-log.ts'

const retentionMs = 30 * 86_400_000

const prefixOf = (config: SqlConfig) => `${namePrefix(config)}late.`

const ownTopicOf = (config: SqlConfig, { lateTopicName }: PersistentQuery) =>
  lateTopicName && prefixOf(config) + lateTopicName

/** Undefined if the query does not keep its late rows. */
export const lateTopicOf = (config: SqlConfig, query: PersistentQuery) =>
  namedLateTopicOf(query) || ownTopicOf(config, query)

/** Runs at each start of a query, so that one whose topic was deleted recovers. */
export async function createLateTopic(
  { client, config }: ClusterContext,
  query: PersistentQuery,
): Promise<void> {
  const name = ownTopicOf(config, query)
  if (!name || (await client.admin.findTopic(name)) !== undefined) return
  const replicas = storedProperties(config, query.properties)['ksql.streams.replication.factor']
  const configs = { 'cleanup.policy': 'delete', 'retention.ms': String(retentionMs) }
  await client.admin
    .createTopic(name, { partitions: 1, replicas, configs })
    .catch(ignoring('TOPIC_ALREADY_EXISTS'))
}

/** Deletes the topics that no query writes, and on which no stream is declared. Never rejects. */
export async function removeLateTopics(
  { client, config, logger }: ClusterContext,
  log: CommandLog,
): Promise<void> {
  try {
    const names = (await client.admin.listTopics()).map(({ name }) => name)
    // A query is in the command topic before its topic exists.
    await log.catchUp()
    if (log.corruption !== undefined) return
    for (const name of names.filter((it) => it.startsWith(prefixOf(config)))) {
      const { queries, sources } = log.catalog
      const isUsed =
        queries.values().some((query) => ownTopicOf(config, query) === name) ||
        sources.values().some(({ topic }) => topic === name)
      if (!isUsed)
        await client.admin.deleteTopic(name).catch(ignoring('UNKNOWN_TOPIC_OR_PARTITION'))
    }
  } catch (err) {
    logger.warn('query-cleanup-failed', { err })
  }
}

/** Every server tries, and all but one get this error. */
const ignoring = (name: string) => (error: unknown) => {
  if (!NaruError.is(error) || error.kafka?.name !== name) throw error
}
