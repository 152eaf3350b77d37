/**
 * Migrates an application of a release up to 3ba5e85d3 at its first start, as earlier-layout.ts
 * decides. The manifest gets that decision first, and its `layoutKey` last. An instance that dies
 * in between leaves the rest to the next, and several can start at once.
 */
import { copyBytes } from '@naru/base'
import type { Client, CommittedOffset } from '@naru/client'
import { kafkaErrors } from '@naru/model'
import { TopologyError } from '../errors.ts'
import type { TaskOffset } from '../processor/ports.ts'
import type { SingleRecord } from '../processor/single-record.ts'
import type { TopologyPlan } from '../topology/plan.ts'
import {
  chooseInheritance,
  firstOffsetsOf,
  type PlacedKey,
  retiredTopicsOf,
  sampledTopicsOf,
} from './earlier-layout.ts'
import { ignoring } from './failures.ts'
import { readUnprocessed } from './handover.ts'
import {
  inheritanceKey,
  type Layout,
  layoutKey,
  readLayout,
  retiredContent,
  updateManifest,
} from './manifest.ts'
import { Rewinds, withRewinds } from './rewinds.ts'

const sampleLimits = { fetchMaxBytes: 1 << 20, fetchMaxWaitMs: 50 }

/**
 * Returns `layout`, after adding the inheritance if an earlier release has written it.
 * @param inputCounts The partition counts of the input topics.
 * @throws TopologyError if that release is still running, or has left records that would be lost.
 */
export async function beginMigration(
  client: Client,
  inputClient: Client,
  plan: TopologyPlan,
  inputCounts: ReadonlyMap<string, number>,
  applicationId: string,
  layout: Layout,
): Promise<Layout> {
  const { manifest } = layout
  const exists = (topic: string) => manifest.get(topic)?.exists === true
  const retired = retiredTopicsOf(plan, exists)
  const isComplete = plan.repartitionTopics.keys().every(exists) && retired.size === 0
  if (!layout.isEarlier || layout.inheritance !== undefined || isComplete) return layout
  const group = await client.admin.groups
    .describe(applicationId)
    .catch(ignoring(kafkaErrors.GROUP_ID_NOT_FOUND))
  const counts = new Map(inputCounts)
  for (const topic of manifest.keys().filter(exists))
    counts.set(topic, (await client.admin.describeTopic(topic)).partitions.length)
  const committed = await client.admin.groups.offsets(applicationId, { requireStable: true })
  const state = { counts, offsets: withMetadata(committed) }
  const samples = new Map<string, PlacedKey[]>()
  for (const topic of sampledTopicsOf(plan, state))
    samples.set(topic, await sample(inputClient, topic, state.offsets))
  const inheritance = chooseInheritance(plan, state, samples)
  const found = new Map<string, TaskOffset[] | undefined>()
  if (!group?.members.length)
    for (const [input, topic] of retired)
      found.set(topic, await findRewinds(client, input, topic, committed))

  // If another instance has been faster, some of that is no longer what the earlier release left.
  const latest = await readLayout(client, applicationId)
  if (!latest.isEarlier || latest.inheritance !== undefined) return latest
  if (group !== undefined && group.members.length > 0)
    throw new TopologyError(
      `Group ${applicationId} has members of an earlier release, which keeps its state in other tasks. Stop them first`,
    )
  const rewinds = [...found].flatMap(([topic, offsets]) => {
    if (offsets !== undefined) return offsets.map((at) => ({ ...at, offset: `${at.offset}` }))
    throw new TopologyError(
      `An earlier release has left unprocessed records in ${topic}, which cannot be read from the input again. Pause the producers, and run that release until it has no lag`,
    )
  })
  await updateManifest(client, applicationId, [
    ...retired.values().map((topic) => [topic, { content: retiredContent }] as const),
    [inheritanceKey, { content: 'layout', inheritance, rewinds }],
  ])
  return readLayout(client, applicationId)
}

/** Undefined if the input no longer has the records that are left in the `regrouped` topic. */
async function findRewinds(
  client: Client,
  input: string,
  regrouped: string,
  committed: readonly CommittedOffset[],
) {
  const { partitions } = await client.admin.describeTopic(regrouped)
  const rewinds = new Rewinds(input, partitions.length)
  for await (const { partition, record } of readUnprocessed(client, regrouped, committed))
    rewinds.add(partition, record as SingleRecord)
  const offsets = rewinds.offsets(withMetadata(committed))
  const starts = await client.offsets(input, 'earliest')
  return offsets?.every((at) => at.offset >= (starts.get(at.partition) ?? 0n)) ? offsets : undefined
}

/** Call it once the internal topics exist, and before the instance joins its group. */
export async function finishMigration(
  client: Client,
  plan: TopologyPlan,
  { inheritance, rewinds }: Layout,
  applicationId: string,
): Promise<void> {
  const { groups } = client.admin
  const isFinished = async () => (await readLayout(client, applicationId)).isMarked
  const committed = withRewinds(withMetadata(await groups.offsets(applicationId)), rewinds)
  const offsets = [...rewinds, ...firstOffsetsOf(plan, inheritance ?? {}, committed)]
  // No instance joins the group before the mark, so until then these offsets can be repeated.
  if (await isFinished()) return
  try {
    if (offsets.length > 0)
      await groups.commit(
        applicationId,
        offsets.map((offset) => ({ ...offset, leaderEpoch: -1 })),
      )
  } catch (error) {
    // The coordinator refuses once another instance has joined.
    if (!(await isFinished())) throw error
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
