import { replicationFactorOf } from '@naru/client'
import type { Fetch } from '@naru/platform/http'
import { withCredentials } from '@naru/service-kit/thread'
import type { Environment } from '../../engine/plan.ts'
import { hasDeletedRecords } from '../../engine/start-checks.ts'
import { type ClusterContext, registryOf } from '../config.ts'
import { internalTopics } from '../permissions.ts'
import { firstEventTime, hasMisplacedKeys } from './topic-sample.ts'

interface Server extends Pick<Environment, 'functions' | 'registry'> {
  readonly context: ClusterContext & { readonly anonymousFetch: Fetch }
}

interface Request extends Pick<Environment, 'properties'> {
  /** The caller's headers, which are empty if the server does not authenticate. */
  readonly headers: Readonly<Record<string, string>>
  /** Rejects unless the caller may describe the topic. */
  authorize(topic: string): Promise<void>
}

/** Shows only the topics and schemas that the caller may see, because errors describe them. */
export function callerEnvironment(
  server: Server,
  { headers, properties, authorize }: Request,
): Environment {
  const { functions, context } = server
  const registry =
    server.registry && headers['authorization'] !== undefined
      ? registryOf(
          context,
          withCredentials(context.anonymousFetch, async () => headers),
        )
      : server.registry
  const describeTopic = async (name: string) => {
    await authorize(name)
    const { admin } = context.client
    const topic = await admin.findTopic(name)
    if (topic === undefined) return undefined
    // Derived topics inherit the factor, so the replicas that a reassignment adds must not count.
    const [{ partitions } = topic] = await admin.partitions.withAdding([topic])
    const [first] = partitions
    const replicas = first ? replicationFactorOf(first) : 1
    return { id: topic.topicId, partitions: partitions.length, replicas }
  }
  const hasRecords = async (name: string) => {
    const { client } = context
    // No query may write an internal topic, and no error must suggest deleting one.
    if (internalTopics.test(name)) return false
    if ((await client.admin.findTopic(name)) === undefined) return false
    const [starts, ends] = await Promise.all([
      client.offsets(name, 'earliest'),
      client.offsets(name, 'latest'),
    ])
    return ends.entries().some(([partition, end]) => end > (starts.get(partition) ?? 0n))
  }
  return {
    functions,
    registry,
    properties,
    now: () => context.clock.now(),
    describeTopic,
    hasRecords,
    hasDeletedRecords: (topic) => hasDeletedRecords(context.client, topic),
    hasMisplacedKeys: (topic) => hasMisplacedKeys(context.client, topic),
    async hasBuiltInRetention(name) {
      const keys = ['retention.ms', 'naru.flush']
      const configs = await context.client.admin.configs
        .describe({ kind: 'topic', name }, keys)
        .catch(() => [])
      const { synonyms = [] } = configs.find((config) => config.name === 'retention.ms') ?? {}
      const isUnset = synonyms.every(({ source }) => source === 'topic' || source === 'default')
      return configs.length === keys.length && isUnset
    },
    async findOldRow(source, minAgeMs, since) {
      const time = await firstEventTime(context.client, registry, source, since)
      return context.clock.now() - time > minAgeMs ? time : undefined
    },
  }
}
