import { addAbortListener } from 'node:events'
import {
  type Client,
  formatPartition,
  type Gap,
  type OpenTransaction,
  type PartitionConsumer,
  type TopicPartition,
} from '@naru/client'
import type { TaskOffset } from '../processor/ports.ts'
import type { StreamsConfig } from './config.ts'
import type { Deployment } from './deployment.ts'
import type { LastFetch } from './failovers.ts'

/** The consumer of the inputs, changelogs and global topics. See fetched-records.ts. */
export type TaskConsumer = Pick<
  PartitionConsumer,
  | 'assignment'
  | 'assign'
  | 'unassign'
  | 'pause'
  | 'resume'
  | 'seek'
  | 'position'
  | 'positions'
  | 'lag'
  | 'poll'
  | 'commit'
  | 'committed'
  | 'close'
> & {
  /** Not picked, because the client's published types omit its internal methods. */
  lastFetchOf(partition: TopicPartition): LastFetch | undefined
}

/** Reads `inputTopics` with `input`. Other topics and the group's offsets are left to `own`. */
function splitConsumer(
  own: PartitionConsumer,
  input: PartitionConsumer,
  inputTopics: readonly string[],
): TaskConsumer {
  const consumers = [own, input]
  const consumerOf = ({ topic }: TopicPartition) => (inputTopics.includes(topic) ? input : own)
  const divided =
    (method: 'unassign' | 'pause' | 'resume') =>
    (partitions: readonly TopicPartition[] = assignment()) => {
      for (const [consumer, part] of Map.groupBy(partitions, consumerOf)) consumer[method](part)
    }
  const assignment = () => consumers.flatMap((consumer) => consumer.assignment)
  return {
    get assignment() {
      return assignment()
    },
    async assign(starts) {
      const parts = [...Map.groupBy(starts, consumerOf)]
      await Promise.all(parts.map(([consumer, part]) => consumer.assign(part)))
    },
    unassign: divided('unassign'),
    pause: divided('pause'),
    resume: divided('resume'),
    seek: (partition, position) => consumerOf(partition).seek(partition, position),
    position: (partition) => consumerOf(partition).position(partition),
    positions: () => consumers.flatMap((consumer) => consumer.positions()),
    lag: (partition) => consumerOf(partition).lag(partition),
    lastFetchOf: (partition) => consumerOf(partition).lastFetchOf(partition),
    async poll({ signal, ...options } = {}) {
      // The first poll that returns ends the other, whose records must not be dropped.
      const ended = new AbortController()
      const end = () => ended.abort(null)
      using _listener = signal && addAbortListener(signal, end)
      const polls = consumers.map((consumer) =>
        consumer.poll({ ...options, signal: ended.signal }).finally(end),
      )
      return (await Promise.all(polls)).flat()
    },
    commit: (...parameters) => own.commit(...parameters),
    committed: (...parameters) => own.committed(...parameters),
    close: async () => void (await Promise.all(consumers.map((consumer) => consumer.close()))),
  }
}

export function openConsumer(
  client: Client,
  inputClient: Client | undefined,
  { plan }: Deployment,
  config: StreamsConfig,
  onGap: (gap: Gap) => void,
): TaskConsumer {
  const { applicationId } = config
  const topics = [...plan.inputTopics, ...plan.globalStores.map(({ topic }) => topic)]
  const options = {
    // A partition that is resumed or moved waits for the fetch in flight, so fetches are short
    // until the broker has had no records for a while.
    fetchMaxWaitMs: 100,
    maxIdleWaitMs: config.consumer?.fetchMaxWaitMs === undefined ? 1000 : undefined,
    fetchMaxBytes: 4 << 20,
    ...config.consumer,
    isolationLevel: 'read_committed',
    onGap,
    onOpenTransaction(transaction: OpenTransaction) {
      // Internal topics have the application's own transactions, which last a commit interval.
      if (!topics.includes(transaction.topic)) return
      config.logger.warn('streams-open-transaction', { applicationId, ...transaction })
      return config.consumer?.onOpenTransaction?.(transaction)
    },
    tracing: false,
    asRuns: true,
  } as const
  const own = client.partitionConsumer({ ...options, groupId: applicationId })
  if (inputClient === undefined) return own
  return splitConsumer(own, inputClient.partitionConsumer(options), topics)
}

/**
 * Adds the consumer's leader epochs to offsets that are about to be committed. The consumer may be
 * ahead of a task, in a later epoch. That never causes a false truncation, as an earlier one would.
 */
export function withLeaderEpochs(
  consumer: TaskConsumer,
  offsets: readonly TaskOffset[],
): TaskOffset[] {
  const positions = new Map(consumer.positions().map((it) => [formatPartition(it), it]))
  return offsets.map((entry) => {
    const position = positions.get(formatPartition(entry))
    const isKnown = position !== undefined && entry.offset <= position.offset
    return isKnown ? { ...entry, leaderEpoch: position.leaderEpoch } : entry
  })
}
