/**
 * Migrates an application of a release up to 3ba5e85d3 at its first start, as earlier-layout.ts
 * decides. The manifest gets that decision first, and its `layoutKey` last. An instance that dies
 * in between leaves the rest to the next, and several can start at once.
 */
import { copyBytes } from '@naru/base'
import type { Client } from '@naru/client'
import { kafkaErrors } from '@naru/model'
import { TopologyError } from '../errors.ts'
import type { TaskOffset } from '../processor/ports.ts'
import type { Inheritance } from '../topology/inherited-placement.ts'
import type { TopologyPlan } from '../topology/plan.ts'
import {
  chooseInheritance,
  firstOffsetsOf,
  type PlacedKey,
  retiredTopicsOf,
  sampledTopicsOf,
} from './earlier-layout.ts'
import { ignoring } from './failures.ts'
import { findUndrained } from './handover.ts'
import {
  inheritanceKey,
  type Layout,
  layoutKey,
  readLayout,
  retiredContent,
  updateManifest,
} from './manifest.ts'

const sampleLimits = { fetchMaxBytes: 1 << 20, fetchMaxWaitMs: 50 }

/**
 * Reads the manifest, after adding the inheritance if an earlier release has written it.
 * @param inputCounts The partition counts of the input topics.
 * @throws TopologyError if that release is still running, or has left records that would be lost.
 */
export async function beginMigration(
  client: Client,
  inputClient: Client,
  plan: TopologyPlan,
  inputCounts: ReadonlyMap<string, number>,
  applicationId: string,
): Promise<Layout> {
  const layout = await readLayout(client, applicationId)
  const { manifest } = layout
  const isComplete = plan.repartitionTopics.keys().every((topic) => manifest.get(topic)?.exists)
  if (!layout.isEarlier || layout.inheritance !== undefined || isComplete) return layout
  const group = await client.admin.groups
    .describe(applicationId)
    .catch(ignoring(kafkaErrors.GROUP_ID_NOT_FOUND))
  const counts = new Map(inputCounts)
  for (const [topic, { exists }] of manifest)
    if (exists) counts.set(topic, (await client.admin.describeTopic(topic)).partitions.length)
  const committed = await client.admin.groups.offsets(applicationId, { requireStable: true })
  const state = { counts, offsets: withMetadata(committed) }
  const samples = new Map<string, PlacedKey[]>()
  for (const topic of sampledTopicsOf(plan, state))
    samples.set(topic, await sample(inputClient, topic, state.offsets))

  // If another instance has been faster, some of that is no longer what the earlier release left.
  const latest = await readLayout(client, applicationId)
  if (!latest.isEarlier || latest.inheritance !== undefined) return latest
  if (group !== undefined && group.members.length > 0)
    throw new TopologyError(
      `Group ${applicationId} has members of an earlier release, which keeps its state in other tasks. Stop them first`,
    )
  const retired = retiredTopicsOf(plan, state)
  const kept = [...manifest.keys()]
    .filter((topic) => !retired.includes(topic))
    .map((topic) => topic.slice(`${applicationId}-`.length))
  const undrained = await findUndrained(client, applicationId, committed, kept)
  if (undrained !== undefined)
    throw new TopologyError(
      `An earlier release has left unprocessed records in ${undrained.topic}, which this one does not read. Pause the producers, and run that release until it has no lag`,
    )
  await updateManifest(client, applicationId, [
    ...retired.map((topic) => [topic, { content: retiredContent }] as const),
    [inheritanceKey, { content: 'layout', inheritance: chooseInheritance(plan, state, samples) }],
  ])
  return readLayout(client, applicationId)
}

/** Call it once the internal topics exist, and before the instance joins its group. */
export async function finishMigration(
  client: Client,
  plan: TopologyPlan,
  inheritance: Inheritance | undefined,
  applicationId: string,
): Promise<void> {
  const { groups } = client.admin
  const missing = async () =>
    inheritance === undefined
      ? []
      : firstOffsetsOf(plan, inheritance, withMetadata(await groups.offsets(applicationId)))
  const offsets = (await missing()).map((offset) => ({ ...offset, leaderEpoch: -1 }))
  try {
    if (offsets.length > 0) await groups.commit(applicationId, offsets)
  } catch (error) {
    // The coordinator refuses once another instance has joined, which has committed them before.
    if ((await missing()).length > 0) throw error
  }
  await updateManifest(client, applicationId, [[layoutKey, { content: 'layout' }]])
}

const withMetadata = (
  offsets: readonly (Omit<TaskOffset, 'metadata'> & { metadata: string | null })[],
) => offsets.map((offset) => ({ ...offset, metadata: offset.metadata ?? '' }))

/** The first fetch of each partition, as far as the application has processed it. */
async function sample(client: Client, topic: string, offsets: readonly TaskOffset[]) {
  const keys: PlacedKey[] = []
  const starts = await client.offsets(topic, 'earliest')
  const ends = await client.offsets(topic, 'latest', undefined, 'read_committed')
  await using consumer = client.partitionConsumer({ ...sampleLimits, onGap() {}, tracing: false })
  for (const { partition, offset: committed } of offsets.filter((at) => at.topic === topic)) {
    const source = { topic, partition }
    const [start = 0n, last = 0n] = [starts.get(partition), ends.get(partition)]
    const end = committed < last ? committed : last
    if (start >= end) continue
    await consumer.assign([{ ...source, offset: start }])
    for (const { length } = keys; keys.length === length && consumer.position(source) < end;) {
      for (const { key, offset } of (await consumer.poll()).flatMap(({ records }) => records))
        if (offset < end) keys.push({ partition, key: key && copyBytes(key) })
    }
    consumer.unassign([source])
  }
  return keys
}
