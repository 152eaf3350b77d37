/**
 * A compacted topic that lists the internal topics of an application. Names cannot prove ownership:
 * `orders-v2-totals-changelog` may belong to `orders` or to `orders-v2`.
 */
import type { Client, TopicView } from '@naru/client'
import type { TaskOffset } from '../processor/ports.ts'
import type { Inheritance } from '../topology/inherited-placement.ts'

export const manifestTopicOf = (applicationId: string) => `${applicationId}-streams-manifest`

/** Begins the key of an input topic's IDs. No application ID has a colon. */
const inputPrefix = 'input:'

/** Begins the key of the partition count with which an output is written. */
const outputPrefix = 'output:'

/**
 * The key of the entry that marks an application whose DSL operators read only repartition topics.
 * Earlier releases kept their state in the tasks of the input partitions.
 */
export const layoutKey = 'layout:repartitioned'

/** The key of the entry with the `inheritance` of an application that such a release has run. */
export const inheritanceKey = 'layout:inherited'

/** The `content` of a topic that only such a release has used. It stays until a reset. */
export const retiredContent = 'retired records'

/**
 * The `content` of a repartition topic. Releases up to 10996fde5 expect `formerRepartitionContent`,
 * and so refuse to start. They would drop each block as a record without a key.
 */
export const repartitionContent = 'repartitioned blocks of a later release'
const formerRepartitionContent = 'repartitioned records'

export const isRepartitionContent = (content: string) =>
  content === repartitionContent || content === formerRepartitionContent

export interface ManifestEntry {
  /** Describes what the topic holds. */
  readonly content: string
  /** For an input or output topic, its partition count when it was listed. */
  readonly partitions?: number
  /** For a changelog, the partition counts of the input topics that reach its store directly. */
  readonly inputCounts?: Readonly<Record<string, number | undefined>>
  readonly inheritance?: Inheritance
  /** The input offsets with which that application continues (rewinds.ts). */
  readonly rewinds?: readonly (Omit<TaskOffset, 'offset'> & { readonly offset: string })[]
  /**
   * Set once the topic exists. The IDs are void in a manifest topic with another ID, as after a
   * migration to another cluster.
   */
  readonly created?: { readonly topicId: string; readonly manifestId: string }
}

/** The manifest entries by internal topic, including topics that have been deleted. */
export type Manifest = ReadonlyMap<string, ManifestEntry & { readonly exists: boolean }>

export const readManifest = async (client: Client, applicationId: string): Promise<Manifest> =>
  (await readLayout(client, applicationId)).manifest

export interface Layout {
  readonly manifest: Manifest
  readonly isMarked: boolean
  /** Whether only releases without `layoutKey` have run the application. */
  readonly isEarlier: boolean
  readonly inheritance: Inheritance | undefined
  readonly rewinds: readonly TaskOffset[]
  /** The partition counts of the outputs of sinks with `keepsPartitions`, by name. */
  readonly outputCounts: ReadonlyMap<string, number>
}

export async function readLayout(client: Client, applicationId: string): Promise<Layout> {
  const existing = new Set((await client.admin.listTopics()).map(({ name }) => name))
  const values = existing.has(manifestTopicOf(applicationId))
    ? await readValues(client, applicationId, '')
    : new Map<string, string>()
  const manifest: Manifest = new Map(
    values
      .entries()
      .filter(([key]) => key.startsWith(`${applicationId}-`))
      .map(([topic, value]) => [topic, { ...JSON.parse(value), exists: existing.has(topic) }]),
  )
  const isMarked = values.has(layoutKey)
  const inherited: Partial<ManifestEntry> = JSON.parse(values.get(inheritanceKey) ?? '{}')
  const rewinds = (inherited.rewinds ?? []).map((at) => ({ ...at, offset: BigInt(at.offset) }))
  const outputCounts = new Map<string, number>(
    values
      .entries()
      .filter(([key]) => key.startsWith(outputPrefix))
      .map(([key, value]) => [key.slice(outputPrefix.length), JSON.parse(value).partitions]),
  )
  return {
    manifest,
    isMarked,
    isEarlier: values.size > 0 && !isMarked,
    inheritance: inherited.inheritance,
    rewinds,
    outputCounts,
  }
}

/** The IDs of the input topics, by name, as the application has last seen them in this cluster. */
export async function readInputIds(client: Client, applicationId: string, manifestId: string) {
  const ids = new Map<string, { topicId: string; partitions: number | undefined }>()
  for (const [key, value] of await readValues(client, applicationId, inputPrefix)) {
    const { created, partitions }: ManifestEntry = JSON.parse(value)
    if (created?.manifestId === manifestId)
      ids.set(key.slice(inputPrefix.length), { topicId: created.topicId, partitions })
  }
  return ids
}

export function updateInputIds(
  client: Client,
  applicationId: string,
  manifestId: string,
  inputs: readonly TopicView[],
): Promise<void> {
  const entryOf = ({ name, topicId, partitions }: TopicView) =>
    [
      inputPrefix + name,
      { content: 'input', partitions: partitions.length, created: { topicId, manifestId } },
    ] as const
  return updateManifest(client, applicationId, inputs.map(entryOf))
}

/**
 * Lists the repartition topics of an earlier release as having blocks. Only a member of the group
 * may call it. An instance that the group rejects must not keep those of that release from running.
 */
export async function markBlocks(client: Client, applicationId: string): Promise<void> {
  const former = [...(await readManifest(client, applicationId))].filter(
    ([, { content }]) => content === formerRepartitionContent,
  )
  const entries = former.map(
    ([topic, { exists: _, ...entry }]) =>
      [topic, { ...entry, content: repartitionContent }] as const,
  )
  if (entries.length > 0) await updateManifest(client, applicationId, entries)
}

export const lacksBlocks = (manifest: Manifest) =>
  manifest.values().some(({ content }) => content === formerRepartitionContent)

export function updateOutputCounts(
  client: Client,
  applicationId: string,
  counts: Iterable<readonly [topic: string, partitions: number]>,
): Promise<void> {
  const entries = [...counts].map(
    ([topic, partitions]) => [outputPrefix + topic, { content: 'output', partitions }] as const,
  )
  return updateManifest(client, applicationId, entries)
}

async function readValues(client: Client, applicationId: string, keyPrefix: string) {
  const source = { topic: manifestTopicOf(applicationId), partition: 0 }
  const values = new Map<string, string>()
  const end = (await client.offsets(source.topic, 'latest')).get(0) ?? 0n
  await using consumer = client.partitionConsumer({ tracing: false })
  await consumer.assign([{ ...source, offset: 'earliest' }])
  while (consumer.position(source) < end) {
    for (const { key, value } of (await consumer.poll()).flatMap(({ records }) => records)) {
      if (value === null) values.delete(String(key))
      else if (String(key).startsWith(keyPrefix)) values.set(String(key), String(value))
    }
  }
  return values
}

/** A null entry removes its topic from the manifest. */
export async function updateManifest(
  client: Client,
  applicationId: string,
  entries: readonly (readonly [topic: string, entry: ManifestEntry | null])[],
): Promise<void> {
  const topic = manifestTopicOf(applicationId)
  await using producer = client.producer({ tracing: false })
  await producer.sendAll(
    entries.map(([key, entry]) => ({
      topic,
      partition: 0,
      key,
      value: entry && JSON.stringify(entry),
    })),
  )
}
