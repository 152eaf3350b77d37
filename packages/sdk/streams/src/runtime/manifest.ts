/**
 * A compacted topic that lists the internal topics of an application. Names cannot prove ownership:
 * `orders-v2-totals-changelog` may belong to `orders` or to `orders-v2`.
 */
import type { Client } from '@naru/client'

export const manifestTopicOf = (applicationId: string) => `${applicationId}-streams-manifest`

/** Returns the internal topics that still exist, each with a description of its content. */
export async function readManifest(
  client: Client,
  applicationId: string,
): Promise<Map<string, string>> {
  const existing = new Set((await client.admin.listTopics()).map(({ name }) => name))
  const source = { topic: manifestTopicOf(applicationId), partition: 0 }
  const manifest = new Map<string, string>()
  if (!existing.has(source.topic)) return manifest
  const end = (await client.offsets(source.topic, 'latest')).get(0) ?? 0n
  await using consumer = client.partitionConsumer()
  await consumer.assign([{ ...source, offset: 'earliest' }])
  while (consumer.position(source) < end) {
    for (const { key, value } of (await consumer.poll()).flatMap(({ records }) => records)) {
      const topic = String(key)
      if (existing.has(topic) && topic.startsWith(`${applicationId}-`))
        manifest.set(topic, String(value))
    }
  }
  return manifest
}

export async function addToManifest(
  client: Client,
  applicationId: string,
  entries: readonly (readonly [topic: string, content: string])[],
): Promise<void> {
  const topic = manifestTopicOf(applicationId)
  await using producer = client.producer()
  await producer.sendAll(entries.map(([key, value]) => ({ topic, partition: 0, key, value })))
}
