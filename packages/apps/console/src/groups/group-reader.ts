import {
  type Client,
  formatPartition,
  type GroupListing,
  type GroupView,
  NaruError,
  type PartitionLag,
} from '@naru/client'
import { type Measure, maxOf, measured, sumOf } from '@naru/monitoring'
import type { Delivery, Group, GroupSummary, TopicConsumers } from '../api-types.ts'
import { deliveryOf } from './delivery.ts'
import type { Backlog, RecordTimes } from './record-times.ts'

/** Kafka has no request for the groups of a topic, so each group is examined. */
const maxExaminedGroups = 1000
const concurrentGroups = 25

/** A group that cannot be described has no `view` and no `lags`. */
interface Examined {
  readonly listing: GroupListing
  readonly view: GroupView | undefined
  readonly lags: readonly Backlog[]
  readonly delivery?: Delivery | undefined
}

type Ages = ReadonlyMap<PartitionLag, Measure>

/** Describes groups and their lag, as one caller sees them. */
export class GroupReader {
  readonly #client: Client
  readonly #times: RecordTimes

  constructor(client: Client, times: RecordTimes) {
    this.#client = client
    this.#times = times
  }

  async describe(groupId: string): Promise<Group> {
    const { groups } = this.#client.admin
    const view = await groups.describe(groupId)
    const lags = await this.#backlogsOf(view)
    const ages = await this.#times.agesOf(lags)
    return {
      ...summaryOf({ listing: view, view, lags, delivery: await this.#deliveryOf(view) }, ages),
      coordinator: view.coordinator,
      members: view.members.map(({ memberId, clientId, host, assigned }) => {
        return { memberId, clientId, host, assigned: assigned.map(formatPartition) }
      }),
      offsets: lags.map((entry) => ({
        topic: entry.topic,
        partition: entry.partition,
        committed: entry.committed?.toString(),
        end: entry.end?.toString(),
        lag: measured(entry.lag),
        lagMs: ages.get(entry) ?? null,
        deleted: entry.deleted?.toString(),
      })),
      lagByTopic: [...Map.groupBy(lags, ({ topic }) => topic)].map(([topic, own]) => {
        return { topic, lag: totalLag(own) }
      }),
    }
  }

  async summarize(listings: readonly GroupListing[]): Promise<GroupSummary[]> {
    return this.#summaries(await this.#examineAll(listings))
  }

  /** The groups with a committed offset in the topic, or a member that is subscribed to it. */
  async consumersOf(topic: string): Promise<TopicConsumers> {
    const listings = await this.#client.admin.groups.list()
    const examined = await this.#examineAll(listings.slice(0, maxExaminedGroups), topic)
    const described = examined.filter(({ view }) => view !== undefined)
    const skipped = Math.max(0, listings.length - maxExaminedGroups)
    return {
      groups: await this.#summaries(described),
      unexamined: skipped + examined.length - described.length,
    }
  }

  async #summaries(groups: readonly Examined[]): Promise<GroupSummary[]> {
    const ages = await this.#times.agesOf(groups.flatMap(({ lags }) => lags))
    return groups.map((group) => summaryOf(group, ages))
  }

  async #examineAll(listings: readonly GroupListing[], topic?: string): Promise<Examined[]> {
    const examined: Examined[] = []
    for (let from = 0; from < listings.length; from += concurrentGroups) {
      const chunk = listings.slice(from, from + concurrentGroups)
      const results = await Promise.all(chunk.map((listing) => this.#examine(listing, topic)))
      examined.push(...results.flat())
    }
    return examined
  }

  /** Omits a group that was deleted meanwhile, or that does not consume `topic`. */
  async #examine(listing: GroupListing, topic: string | undefined): Promise<Examined[]> {
    const { groups } = this.#client.admin
    try {
      const view = await groups.describe(listing.groupId)
      if (topic !== undefined && !(await this.#mayConsume(view, topic))) return []
      const lags = (await this.#backlogsOf(view)).filter(
        (lag) => lag.topic === (topic ?? lag.topic),
      )
      if (topic !== undefined && lags.length === 0 && !subscribes(view, topic)) return []
      return [{ listing: view, view, lags, delivery: await this.#deliveryOf(view) }]
    } catch (error) {
      if (!NaruError.is(error) || error.code === 'NARU_CLOSED') throw error
      if (error.kafka?.name === 'GROUP_ID_NOT_FOUND') return []
      return [{ listing, view: undefined, lags: [] }]
    }
  }

  async #deliveryOf({ type, groupId }: GroupView): Promise<Delivery | undefined> {
    return type === 'share' ? deliveryOf(this.#client, groupId) : undefined
  }

  /** Always true for a share group, which has no committed offsets. Its lag is checked later. */
  async #mayConsume(view: GroupView, topic: string): Promise<boolean> {
    if (view.type === 'share' || subscribes(view, topic)) return true
    const offsets = await this.#client.admin.groups.offsets(view.groupId, { requireStable: false })
    return offsets.some((entry) => entry.topic === topic)
  }

  /** A share group finishes records out of order, so its lag is not a distance from the end. */
  async #backlogsOf(view: GroupView): Promise<Backlog[]> {
    return (await this.#client.admin.groups.lagOf(view)).map((entry) => {
      const { committed, end, lag } = entry
      if (end === undefined || lag === undefined) return { ...entry, next: undefined }
      return { ...entry, next: view.type === 'share' ? committed : end - lag }
    })
  }
}

function subscribes({ members }: GroupView, topic: string): boolean {
  return members.some(
    ({ subscribed, assigned }) =>
      subscribed.includes(topic) || assigned.some((entry) => entry.topic === topic),
  )
}

function summaryOf({ listing, view, lags, delivery }: Examined, ages: Ages): GroupSummary {
  const { groupId, state, type, protocolType } = listing
  return {
    groupId,
    state,
    protocol: protocolType === 'consumer' || protocolType === '' ? type : protocolType,
    members: measured(view?.members.length),
    topics: [...new Set(lags.map(({ topic }) => topic))],
    lag: totalLag(lags),
    lagMs: lags.length === 0 ? null : maxOf(lags.map((entry) => ages.get(entry) ?? null)),
    hasGap: type !== 'share' && lags.some(({ deleted }) => deleted !== undefined),
    delivery,
  }
}

/**
 * Unknown, rather than 0, without any partition: brokers hide the offsets of the topics that the
 * caller may not describe.
 */
export function totalLag(lags: readonly PartitionLag[]): Measure {
  return lags.length === 0 ? null : sumOf(lags.map(({ lag }) => measured(lag)))
}
