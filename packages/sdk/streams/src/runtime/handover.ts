/**
 * Lets one application take over the input offsets of another that has been paused. That is safe
 * only if the paused one can commit nothing more (`fence`), and has no unprocessed records in its
 * repartition topics (`findUndrained`), since its input offsets have already passed those records.
 * `KafkaStreams.drain` empties those topics.
 */
import type { Client, CommittedOffset, TopicPartition } from '@naru/client'
import { kafkaErrors } from '@naru/model'
import { unprocessedOf } from '../processor/repartition-input.ts'
import { closure } from '../topology/graph.ts'
import type { Topology } from '../topology/topology.ts'
import { ignoring } from './failures.ts'
import { isRepartitionContent, readManifest } from './manifest.ts'

/**
 * Removes all members of an application's group, and returns the offsets that they have committed.
 * The coordinator rejects their later commits (KIP-447). Live instances join again.
 */
export async function fence(client: Client, applicationId: string): Promise<CommittedOffset[]> {
  const { groups } = client.admin
  const group = await groups.describe(applicationId).catch(ignoring(kafkaErrors.GROUP_ID_NOT_FOUND))
  // One by one, because the error of a member that has left could hide that of another.
  const removals = (group?.members ?? []).map((member) =>
    groups.removeMembers(applicationId, [member]).catch(ignoring(kafkaErrors.UNKNOWN_MEMBER_ID)),
  )
  await Promise.all(removals)
  // Waits for a transaction whose offsets were accepted before.
  return groups.offsets(applicationId, { requireStable: true })
}

/** The repartition topics that no record of `inputs` reaches, without the application's ID. */
export function repartitionsApartFrom(topology: Topology, inputs: readonly string[]): string[] {
  const applicationId = 'any'
  const { subtopologies, repartitionTopics } = topology.plan(applicationId)
  const reached = closure(inputs, (topic) =>
    subtopologies.flatMap((it) => (it.sourceTopics.includes(topic) ? it.sinkTopics : [])),
  )
  return [...repartitionTopics.keys()]
    .filter((topic) => !reached.has(topic))
    .map((topic) => topic.slice(`${applicationId}-`.length))
}

/**
 * Returns a partition of a repartition topic with a record that `offsets` do not cover.
 * @param ignored Topics whose records the successor reads again, from `repartitionsApartFrom`.
 */
export async function findUndrained(
  client: Client,
  applicationId: string,
  offsets: readonly CommittedOffset[],
  ignored: readonly string[] = [],
): Promise<TopicPartition | undefined> {
  for (const [topic, { content, exists }] of await readManifest(client, applicationId)) {
    if (!isRepartitionContent(content) || !exists) continue
    if (ignored.some((name) => topic === `${applicationId}-${name}`)) continue
    for await (const { partition } of readUnprocessed(client, topic, offsets))
      return { topic, partition }
  }
  return undefined
}

/**
 * Reads a repartition topic from the committed offsets on. A positive lag proves nothing, because
 * paused tasks still write transaction markers and progress records, and because records beyond an
 * offset may have been processed already (see the leads in processor/repartition-input.ts).
 */
export async function* readUnprocessed(
  client: Client,
  topic: string,
  offsets: readonly CommittedOffset[],
) {
  const ends = await client.offsets(topic, 'latest', undefined, 'read_uncommitted')
  for (const [partition, end] of ends) {
    const committed = offsets.find((it) => it.topic === topic && it.partition === partition)
    const start = { topic, partition, offset: committed?.offset ?? 0n }
    if (start.offset >= end) continue
    await using consumer = client.partitionConsumer({
      // Tasks purge the records that they have processed.
      onGap() {},
      tracing: false,
    })
    await consumer.assign([start])
    while (consumer.position(start) < end) {
      const records = (await consumer.poll()).flatMap((batch) => batch.records)
      for (const record of unprocessedOf(records, committed)) yield { partition, record }
    }
  }
}
