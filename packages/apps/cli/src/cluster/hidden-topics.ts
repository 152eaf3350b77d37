import { type Client, NaruError, type TopicView } from '@naru/client'
import { type HealthCheck, overallStatus } from '@naru/monitoring'

/** Stands for all topics, because only a grant on all of them is likely to cover this name. */
const anyTopic = '-any-topic-'

/**
 * Brokers omit the topics that a user may not describe, so a cluster may look healthy only because
 * its faulty partitions are hidden. If there are such topics, the partition checks become unknown.
 */
export async function withHiddenTopics(
  client: Client,
  visible: readonly Pick<TopicView, 'name'>[],
  checks: HealthCheck[],
): Promise<HealthCheck[]> {
  if (overallStatus(checks) !== 'ok') return checks
  const known = new Set(visible.map(({ name }) => name))
  const others = (await topicNames(client)).filter((name) => !known.has(name))
  if (others.length === 0) return checks
  // A topic may also be missing because it has just been created.
  const operations = await client.admin.acls.topicOperations(others)
  if (operations.values().every((each) => each.includes('DESCRIBE'))) return checks
  return checks.map((check): HealthCheck => {
    if (!check.check.endsWith('-partitions')) return check
    const detail = `${check.detail}, but cannot check other topics without DESCRIBE on them`
    return { ...check, status: 'unknown', detail }
  })
}

async function topicNames({ admin }: Client): Promise<string[]> {
  try {
    return await admin.configs.list('topic')
  } catch (error) {
    if (!NaruError.is(error)) throw error
    if (error.kafka?.name === 'CLUSTER_AUTHORIZATION_FAILED') return [anyTopic]
    if (error.code === 'NARU_UNSUPPORTED' || error.kafka?.name === 'UNSUPPORTED_VERSION') return []
    throw error
  }
}
