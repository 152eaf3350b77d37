/**
 * Detects input topics that were recreated or have gained partitions. Brokers delete a group's
 * offsets with their topic, so a recreated input looks like a new one. The application's manifest
 * topic (manifest.ts) therefore has the ID of each input, and the partition count that it first
 * had.
 */
import type { Client, TopicView } from '@naru/client'
import { readInputIds, updateInputIds } from './manifest.ts'

/**
 * The manifest keeps the old ID of a recreated input until every partition has a committed offset.
 * Otherwise, a restart before then would hide the loss of the old records from some tasks.
 */
export async function findInputChanges(
  client: Client,
  applicationId: string,
  manifestId: string,
  inputs: readonly TopicView[],
) {
  const known = await readInputIds(client, applicationId, manifestId)
  const changed = inputs.filter(({ name, topicId }) => known.get(name)?.topicId !== topicId)
  const offsets = changed.some(({ name }) => known.has(name))
    ? await client.admin.groups.offsets(applicationId, { requireStable: false })
    : []
  const isUnreported = ({ name, partitions }: TopicView) =>
    known.has(name) && offsets.filter(({ topic }) => topic === name).length < partitions.length
  const settled = changed.filter((view) => !isUnreported(view))
  if (settled.length > 0) await updateInputIds(client, applicationId, manifestId, settled)
  const countOf = (view: TopicView) =>
    (changed.includes(view) ? undefined : known.get(view.name)?.partitions) ??
    view.partitions.length
  return {
    recreatedInputs: new Set(changed.filter(isUnreported).map(({ name }) => name)),
    initialCounts: new Map(inputs.map((view) => [view.name, countOf(view)])),
  }
}
