/** Checks a cluster's final topics against the CreateTopics responses received during faults. */

import type { Creation } from './create-topics-workload.ts'
import { eventually } from './eventually.ts'
import type { TestCluster } from './test-cluster.ts'

type TopicListing = readonly { readonly name: string | null; readonly topicId: string }[]

/** Compares the topics that one broker lists with all attempted creations. */
function findViolations(creations: readonly Creation[], topics: TopicListing): string[] {
  const ids = new Map<string, string[]>()
  for (const { name, topicId } of topics)
    ids.set(name ?? '', [...(ids.get(name ?? '') ?? []), topicId])
  const problems: string[] = []
  for (const { name, outcome } of creations) {
    const topicIds = ids.get(name) ?? []
    if (topicIds.length > 1) problems.push(`${name} is listed ${topicIds.length} times`)
    if (outcome.kind === 'acknowledged' && topicIds.length === 0) problems.push(`${name} is lost`)
    if (outcome.kind === 'acknowledged' && topicIds.length > 0 && topicIds[0] !== outcome.topicId) {
      problems.push(`${name} has topic id ${topicIds[0]}, expected ${outcome.topicId}`)
    }
    if (outcome.kind === 'rejected' && topicIds.length > 0) {
      problems.push(`${name} exists although its creation was rejected: ${outcome.reason}`)
    }
    ids.delete(name)
  }
  for (const name of ids.keys()) problems.push(`${name} exists but was never requested`)
  return problems
}

/** Waits for the active brokers to converge and returns the remaining violations. */
export async function auditCreations(
  cluster: TestCluster,
  creations: readonly Creation[],
  timeoutMs = 30_000,
): Promise<string[]> {
  const lists = await Promise.all(
    cluster.active.map((broker) => auditBroker(cluster, broker.id, { creations, timeoutMs })),
  )
  const [first, ...others] = lists
  const problems = lists.flatMap(({ id, problems: entries }) =>
    entries.map((problem) => `${id}: ${problem}`),
  )
  for (const { id, ids } of others) {
    if (ids !== first?.ids) problems.push(`brokers ${first?.id} and ${id} list different topics`)
  }
  return problems
}

async function auditBroker(
  cluster: TestCluster,
  id: number,
  { creations, timeoutMs }: { creations: readonly Creation[]; timeoutMs: number },
) {
  let problems: string[] = [`broker ${id} does not respond`]
  let ids = ''
  const check = async () => {
    const topics = await cluster.topicsSeenBy(cluster.broker(id))
    if (topics === undefined) return undefined
    problems = findViolations(creations, topics)
    ids = topics
      .map(({ name, topicId }) => `${name}=${topicId}`)
      .sort()
      .join()
    return problems.length === 0 || undefined
  }
  await eventually('the broker lists all acknowledged topics', check, timeoutMs).catch(() => {})
  return { id, problems, ids }
}

/** Formats durations in milliseconds as percentiles and a text histogram. */
export function histogram(title: string, times: readonly number[]): string {
  const sorted = [...times].sort((a, b) => a - b)
  const percentile = (quantile: number) =>
    sorted[Math.min(sorted.length - 1, Math.floor(quantile * sorted.length))]
  const format = (ms: number | undefined) => `${Math.round(ms ?? Number.NaN)} ms`
  const head = `${title}: ${times.length} samples, p50 ${format(percentile(0.5))}, p99 ${format(percentile(0.99))}, max ${format(sorted.at(-1))}`
  const bins = Map.groupBy(sorted, (ms) => Math.floor(ms / 50) * 50)
  const rows = [...bins].map(
    ([from, entries]) =>
      `${String(from).padStart(6)} ms ${'#'.repeat(entries.length)} ${entries.length}`,
  )
  return [head, ...rows].join('\n')
}
