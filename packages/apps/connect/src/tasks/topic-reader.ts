import { max } from '@naru/base'
import { NaruError } from '@naru/client'
import { ConnectError, type ConnectRecord, type TopicRecord } from '@naru/connect-api'
import { nullData } from '@naru/data'
import type { TaskRun } from './task.ts'
import { namesOwnCluster } from './topics.ts'

const maxRecords = 100

/** Implements `SourceTaskContext.readTopic`. */
export function topicReader({ client, host, logger }: TaskRun, signal: AbortSignal) {
  const reported = new Set<string>()
  return async (
    topic: string,
    offsets: ReadonlyMap<number, bigint>,
    servers: readonly string[] = [],
  ): Promise<TopicRecord[]> => {
    if (!(await namesOwnCluster(client, host.config['bootstrap.servers'], servers))) {
      throw new ConnectError(`Topic ${topic} must be in the worker's cluster, got ${servers}`, {
        hint: "Remove these servers from the connector's config, and create the topic here",
      })
    }
    if ((await client.admin.findTopic(topic)) === undefined) {
      if (!reported.has(topic)) logger.warn('topic-not-found', { topic })
      reported.add(topic)
      return []
    }
    const starts = await client.offsets(topic, 'earliest')
    const ends = await client.offsets(topic, 'latest')
    const from = new Map<number, bigint>()
    for (const [partition, start] of starts) {
      const offset = offsets.get(partition) ?? start
      const isInLog = offset >= start && offset <= (ends.get(partition) ?? 0n)
      from.set(partition, isInLog ? offset : start)
      // The caller passes the same offset until it gets a record.
      const name = `${topic} ${partition} ${offset}`
      if (isInLog || reported.has(name)) continue
      reported.add(name)
      const kind = offset < start ? 'deleted' : 'truncated'
      logger.warn('source-gap', { topic, partition, kind, offset, nextOffset: start })
    }
    const records: TopicRecord[] = []
    const options = { from, untilEnd: true, signal }
    for await (const { partition, offset, key, value } of client.consume(topic, options)) {
      if (records.push({ partition, offset, key, value }) === maxRecords) break
    }
    return records
  }
}

/** Transaction markers may follow the last record. */
const lookbackOffsets = 8n

/** Implements `SourceTaskContext.lastRecords`. */
export async function readLastRecords(
  { client }: TaskRun,
  topic: string,
  signal: AbortSignal,
): Promise<ConnectRecord[] | undefined> {
  try {
    if ((await client.admin.findTopic(topic)) === undefined) return undefined
    const isolationLevel = 'read_uncommitted'
    const ends = await client.offsets(topic, 'latest', undefined, isolationLevel)
    if (ends.values().every((end) => end === 0n)) return undefined
    const from = await client.offsets(topic, 'earliest')
    for (const [partition, start] of from)
      from.set(partition, max(start, (ends.get(partition) ?? 0n) - lookbackOffsets))
    const records: ConnectRecord[] = []
    const options = { from, untilEnd: true, isolationLevel, signal, tracing: false } as const
    for await (const record of client.consume(topic, options)) {
      const headers = record.headers.map(({ key, value }) => ({
        key,
        schema: null,
        value: value && String(value),
      }))
      records.push({ topic, key: nullData, value: nullData, headers })
    }
    signal.throwIfAborted()
    return records
  } catch (error) {
    if (NaruError.is(error) && error.kafka?.name === 'TOPIC_AUTHORIZATION_FAILED') return undefined
    throw error
  }
}
