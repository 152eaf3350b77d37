import { ConnectError, type TopicRecord } from '@naru/connect-api'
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
