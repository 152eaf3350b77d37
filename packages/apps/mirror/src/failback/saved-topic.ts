/**
 * Saves the records that were never mirrored before a failover in a topic `_unmirrored.TOPIC.N`.
 * Reversing the mirror then truncates them from their original topic (topic-reversal.ts).
 */

import type { Client, TopicPartition } from '@naru/client'
import { batchApi } from '@naru/client/internal'
import { mirrorStateConfig } from '@naru/model'
import { AppendPlanner } from '../copy/append-planner.ts'
import { type Batch, offsetOf } from '../logs.ts'
import type { TruncationPlan } from '../store.ts'
import { mirrorStateOf } from '../sync/topic-configs.ts'
import { countCommitted, unmirroredBatches } from './divergence.ts'

const maxTopicLength = 249
const appendBytes = 1 << 20

/** The first unused name. The underscore hides the topic from the wildcards of mirrors. */
export function savedTopicName(topic: string, used: ReadonlySet<string>): string {
  for (let number = 1; ; number++) {
    const suffix = `.${number}`
    const name = `_unmirrored.${topic}`.slice(0, maxTopicLength - suffix.length) + suffix
    if (!used.has(name)) return name
  }
}

/**
 * Copies the batches to the same partitions and offsets, as a mirror would, so that a repeated call
 * resumes and no limit applies. The saved topic is promoted once it is complete.
 */
export async function saveRecords(
  client: Client,
  topic: string,
  plan: TruncationPlan,
): Promise<void> {
  const { admin } = client
  const { savedTopic, partitions } = plan
  if (savedTopic === null) return
  if ((await admin.findTopic(savedTopic)) === undefined) {
    const configs = {
      [mirrorStateConfig]: 'mirroring',
      'cleanup.policy': 'delete',
      'retention.ms': '-1',
      'retention.bytes': '-1',
      'naru.flush': 'ack',
    }
    await admin.createTopic(savedTopic, { partitions: partitions.length, configs })
  }
  const state = await mirrorStateOf(client, savedTopic)
  if (state === 'mirroring') {
    for (const [partition, divergence] of partitions.entries()) {
      const batches = unmirroredBatches(client, { topic, partition }, divergence)
      if (divergence.records > 0) await append(client, { topic: savedTopic, partition }, batches)
    }
    await admin.alterTopicConfigs(savedTopic, { [mirrorStateConfig]: 'promoting' })
  }
  if (state !== 'none')
    await admin.alterTopicConfigs(savedTopic, { [mirrorStateConfig]: undefined })
  // Counted again, because a compaction that was already running may have finished since the plan.
  let expected = 0
  for (const [partition, divergence] of partitions.entries())
    expected += await countCommitted(unmirroredBatches(client, { topic, partition }, divergence))
  await requireSaved(client, savedTopic, expected)
}

async function append(client: Client, at: TopicPartition, batches: AsyncIterable<Batch>) {
  const planner = new AppendPlanner(await offsetOf(client, at, 'latest'))
  let parts: Buffer[] = []
  let size = 0
  const flush = async () => {
    for (const bytes of planner.copy(Buffer.concat(parts)))
      await client[batchApi].writeMirrored(at, bytes)
    parts = []
    size = 0
  }
  for await (const { bytes, header } of batches) {
    if (header.baseOffset < planner.endOffset) continue
    parts.push(bytes)
    size += bytes.length
    if (size >= appendBytes) await flush()
  }
  await flush()
}

/** Reads the records back as a consumer would, since their originals are about to be destroyed. */
async function requireSaved(client: Client, savedTopic: string, expected: number): Promise<void> {
  const options = { from: 'earliest', untilEnd: true, isolationLevel: 'read_committed' } as const
  let count = 0
  for await (const { records } of client.consumeBatches(savedTopic, options))
    count += records.length
  if (count >= expected) return
  throw new Error(
    `Topic ${savedTopic} must have ${expected} records, got ${count}; delete it to save them again`,
  )
}
