/** Reads the lag of all groups. Unlike `groups.lagOf`, this sends no request per topic. */
import { max } from '@naru/base'
import {
  type Client,
  formatPartition,
  type GroupListing,
  NaruError,
  type TopicPartition,
} from '@naru/client'
import { type Measure, measured, sumOf } from '@naru/monitoring'
import { pausedKey } from '../groups/delivery.ts'
import type { GroupFact } from './facts.ts'

const maxGroups = 1000
const concurrentGroups = 25
const deadLetterKey = 'errors.deadletterqueue.topic.name'

export interface GroupFacts {
  readonly groups: readonly GroupFact[]
  readonly unexamined: number
}

/** A partition that a group consumes. Only a share group knows its own `lag`. */
interface Progress extends TopicPartition {
  readonly offset?: bigint
  readonly lag?: Measure
}

interface Examined extends Omit<GroupFact, 'lags'> {
  readonly partitions: readonly Progress[]
}

const isDenied = (error: unknown) =>
  NaruError.is(error) && error.kafka?.name.endsWith('_AUTHORIZATION_FAILED')

function undefinedIfDenied(error: unknown): undefined {
  if (!isDenied(error)) throw error
}

export async function readGroups(client: Client): Promise<GroupFacts> {
  const isEmpty = ({ state }: GroupListing) => Number(state === 'Empty')
  const listings = (await client.admin.groups.list()).sort((a, b) => isEmpty(a) - isEmpty(b))
  let unexamined = listings.splice(maxGroups).length
  // DESCRIBE on the cluster also lists the groups that the caller may not describe.
  const skip = (error: unknown) => {
    if (!NaruError.is(error)) throw error
    if (!isDenied(error) && error.kafka?.name !== 'GROUP_ID_NOT_FOUND') unexamined++
    return []
  }
  const examined: Examined[] = []
  for (let from = 0; from < listings.length; from += concurrentGroups) {
    const results = listings.slice(from, from + concurrentGroups).map((listing) => {
      const examine = listing.type === 'share' ? examineQueue : examineGroup
      return examine(client, listing).catch(skip)
    })
    examined.push(...(await Promise.all(results)).flat())
  }
  const lagOf = await measureLogs(client, examined)
  const groups = examined.map(({ partitions, ...group }) => {
    const byTopic = [...Map.groupBy(partitions, ({ topic }) => topic)]
    return {
      ...group,
      lags: new Map(byTopic.map(([topic, own]) => [topic, sumOf(own.map(lagOf))])),
    }
  })
  return { groups, unexamined }
}

async function examineGroup({ admin }: Client, listing: GroupListing): Promise<Examined> {
  const { groupId, state, protocolType } = listing
  const hasAssignments = protocolType === 'consumer' && state !== 'Empty'
  const [offsets, view] = await Promise.all([
    admin.groups.offsets(groupId, { requireStable: false }),
    // The description is denied if a member consumes a topic that the caller may not describe.
    hasAssignments ? admin.groups.describe(groupId).catch(undefinedIfDenied) : undefined,
  ])
  const assigned = view?.members.flatMap((member) => member.assigned) ?? []
  const all = new Map([...assigned, ...offsets].map((entry) => [formatPartition(entry), entry]))
  return { ...listing, partitions: [...all.values()] }
}

async function examineQueue({ admin }: Client, listing: GroupListing): Promise<Examined> {
  const resource = { kind: 'group', name: listing.groupId } as const
  const [lags, configs] = await Promise.all([
    admin.groups.lag(listing.groupId),
    admin.configs.describe(resource, [deadLetterKey, pausedKey]).catch(undefinedIfDenied),
  ])
  const setting = (key: string) => configs?.find(({ name }) => name === key)?.value ?? undefined
  return {
    ...listing,
    state: setting(pausedKey) === 'true' ? 'Paused' : listing.state,
    deadLetterTopic: setting(deadLetterKey),
    partitions: lags.map(({ topic, partition, lag }) => ({ topic, partition, lag: measured(lag) })),
  }
}

/** Asks only for the consumed topics, because a broker loads an idle log to respond. */
async function measureLogs({ admin }: Client, groups: readonly Examined[]) {
  const consumed = new Set(groups.flatMap(({ partitions }) => partitions.map(({ topic }) => topic)))
  const topics = (await admin.listTopics()).filter(({ name }) => consumed.has(name))
  const index = <T extends TopicPartition>(entries: T[]) =>
    new Map(entries.map((entry) => [formatPartition(entry), entry]))
  const starts = index(await admin.availableStartOffsets(topics))
  const ends = index(await admin.availableEndOffsets(topics))
  return (progress: Progress): Measure => {
    if (progress.lag !== undefined) return progress.lag
    const key = formatPartition(progress)
    const [first, end] = [starts.get(key)?.start ?? progress.offset, ends.get(key)?.end]
    if (first === undefined || end === undefined) return null
    return measured(max(0n, end - max(progress.offset ?? first, first)))
  }
}
