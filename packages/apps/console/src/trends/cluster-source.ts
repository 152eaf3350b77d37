import type { Clock } from '@naru/base'
import { type Client, type GroupListing, NaruError, type TopicView } from '@naru/client'
import { type ClusterSample, exactValue } from '@naru/monitoring'
import { totalLag } from '../groups/group-reader.ts'
import { isUserTopic } from '../internal-names.ts'
import { lagName, type Row } from './frame.ts'
import { IdleSampler } from './idle-sampler.ts'
import type { LagReading, Source } from './recorder.ts'

export const maxGroups = 1000
const concurrentGroups = 50
/** A made-up name. A user who may describe it is taken to have an ACL for all topics. */
const probeTopic = 'any-topic.naru-console-probe'
/** Other groups, such as those of Connect workers, commit no offsets. */
const consumingProtocols = ['', 'consumer', 'share', 'streams']

/** Samples a cluster with the console's own credentials. */
export class ClusterSource implements Source {
  readonly #client: Client
  readonly #sampler: IdleSampler

  constructor(client: Client, clock: Clock) {
    this.#client = client
    this.#sampler = new IdleSampler(clock)
  }

  async sample(signal: AbortSignal): Promise<ClusterSample | 'denied'> {
    const client = this.#client.withSignal(signal)
    const { acls } = client.admin
    // Brokers hide what a user may not describe, which would look like an idle, healthy cluster.
    const [onCluster, onTopics] = await Promise.all([
      acls.clusterOperations(),
      acls.topicOperations([probeTopic]),
    ])
    if (!onCluster.includes('DESCRIBE') || !onTopics.get(probeTopic)?.includes('DESCRIBE'))
      return 'denied'
    return this.#sampler.sample(client)
  }

  startOffsets(topics: readonly TopicView[], signal: AbortSignal) {
    return this.#client.withSignal(signal).admin.availableStartOffsets(topics)
  }

  async *lags(views: readonly TopicView[], signal: AbortSignal): AsyncGenerator<LagReading> {
    if (!views.some(({ name }) => isUserTopic(name))) return
    const { groups } = this.#client.withSignal(signal).admin
    const topics = new Map(views.map((view) => [view.name, view]))
    const isEmpty = ({ state }: GroupListing) => Number(state === 'Empty')
    const listed = (await groups.list())
      .filter(({ protocolType }) => consumingProtocols.includes(protocolType))
      .sort((a, b) => isEmpty(a) - isEmpty(b))
    const examined = listed.slice(0, maxGroups)
    for (const { groupId } of listed.slice(maxGroups)) yield { groupId, rows: 'omitted' }
    for (let from = 0; from < examined.length && !signal.aborted; from += concurrentGroups) {
      const chunk = examined.slice(from, from + concurrentGroups)
      for (const [index, result] of (await groups.lagOfEach(chunk, topics)).entries()) {
        const { groupId } = chunk[index] as GroupListing
        if (result instanceof NaruError) {
          if (result.kafka?.name === 'GROUP_AUTHORIZATION_FAILED') yield { groupId, rows: 'denied' }
          continue
        }
        const rows = [...Map.groupBy(result, ({ topic }) => topic)]
          .filter(([topic]) => topics.has(topic))
          .map(([topic, own]): Row => [lagName(topic, groupId), exactValue(totalLag(own)) ?? null])
        yield { groupId, rows }
      }
    }
  }
}
