import {
  formatPartition,
  type GroupAdmin,
  type GroupMemberView,
  type GroupView,
  type TopicPartition,
} from '@naru/client'
import { HttpError } from '@naru/service-kit'
import type { ProxyContext } from '../context.ts'
import { toProxyError } from '../errors.ts'
import { acts } from '../http/shapes.ts'
import { addCollection, addResource, clusterRoute, pathOf, type Resource } from './resources.ts'
import { partitionPath } from './topic-resources.ts'

const groupsRoute = `${clusterRoute}/consumer-groups`
const route = `${groupsRoute}/:consumer_group_id`
const item = '/:topic_name/partitions/:partition_id'
const config = acts('describe', 'group', 'consumer_group_id')

type Lag = Awaited<ReturnType<typeof lagsOf>>[number]

export function addGroupRoutes(context: ProxyContext): void {
  const kind = 'KafkaConsumerGroup'
  addCollection(
    context,
    { kind, route: groupsRoute, config: acts('describe', 'group') },
    (_, { admin: { groups } }) => listGroups(groups),
  )
  addResource(
    context,
    { kind, route, config },
    async ({ consumer_group_id: id }, { admin: { groups } }) =>
      groupResource(await groups.describe(id)),
  )
  addCollection(
    context,
    { kind: 'KafkaConsumer', route: `${route}/consumers`, item: '/:consumer_id', config },
    async ({ consumer_group_id: id }, { admin: { groups } }) =>
      (await groups.describe(id)).members.map((member) => ({
        path: memberPath(id, member),
        fields: { consumer_group_id: id, ...memberFields(member) },
        links: { assignments: `${memberPath(id, member)}/assignments` },
      })),
  )
  addCollection(
    context,
    {
      kind: 'KafkaConsumerAssignment',
      route: `${route}/consumers/:consumer_id/assignments`,
      item,
      config,
    },
    async ({ consumer_group_id: id, consumer_id }, { admin: { groups } }) => {
      const member = (await groups.describe(id)).members.find(
        ({ memberId }) => memberId === consumer_id,
      )
      if (member === undefined) throw new HttpError(404, `Group ${id} has no member ${consumer_id}`)
      return member.assigned.map((partition) => assignmentResource(id, member, partition))
    },
  )
  addCollection(
    context,
    { kind: 'KafkaConsumerLag', route: `${route}/lags`, item, config },
    async ({ consumer_group_id: id }, { admin: { groups } }) =>
      (await lagsOf(groups, id)).map((lag) => lagResource(id, lag)),
  )
  addResource(
    context,
    { kind: 'KafkaConsumerGroupLagSummary', route: `${route}/lag-summary`, config },
    async ({ consumer_group_id: id }, { admin: { groups } }) =>
      summaryResource(id, await lagsOf(groups, id)),
  )
}

async function listGroups(groups: GroupAdmin): Promise<Resource[]> {
  const resources: Resource[] = []
  for (const { groupId, protocolType } of await groups.list()) {
    if (protocolType !== 'consumer' && protocolType !== '') continue
    try {
      resources.push(groupResource(await groups.describe(groupId)))
    } catch (error) {
      // The group may have been deleted since it was listed.
      if (toProxyError(error).statusCode !== 404) throw error
    }
  }
  return resources
}

/** Omits partitions whose end offset is unknown. */
async function lagsOf(groups: GroupAdmin, groupId: string) {
  const group = await groups.describe(groupId)
  const owners = new Map(
    group.members.flatMap((member) =>
      member.assigned.map((partition) => [formatPartition(partition), member]),
    ),
  )
  return (await groups.lagOf(group)).flatMap(({ lag, ...entry }) =>
    lag === undefined ? [] : [{ ...entry, lag, owner: owners.get(formatPartition(entry)) }],
  )
}

function groupResource(group: GroupView): Resource {
  const path = pathOf('consumer-groups', group.groupId)
  return {
    path,
    fields: {
      consumer_group_id: group.groupId,
      is_simple: group.protocolType === '',
      partition_assignor: group.assignor,
      state: group.state.replace(/(?<=[a-z])(?=[A-Z])/g, '_').toUpperCase(),
      type: group.type.toUpperCase(),
    },
    links: {
      coordinator: pathOf('brokers', group.coordinator),
      consumers: `${path}/consumers`,
      lag_summary: `${path}/lag-summary`,
    },
  }
}

function assignmentResource(
  groupId: string,
  member: GroupMemberView,
  assigned: TopicPartition,
): Resource {
  const { topic, partition } = assigned
  return {
    path: memberPath(groupId, member) + pathOf('assignments', topic, 'partitions', partition),
    fields: {
      consumer_group_id: groupId,
      consumer_id: member.memberId,
      topic_name: topic,
      partition_id: partition,
    },
    links: { partition: partitionPath(assigned), lag: lagPath(groupId, assigned) },
  }
}

function lagResource(groupId: string, entry: Lag): Resource {
  return {
    path: lagPath(groupId, entry),
    fields: {
      consumer_group_id: groupId,
      topic_name: entry.topic,
      partition_id: entry.partition,
      ...memberFields(entry.owner),
      current_offset: entry.committed ?? -1,
      log_end_offset: entry.end,
      lag: entry.lag,
    },
  }
}

function summaryResource(groupId: string, lags: readonly Lag[]): Resource | undefined {
  if (lags.length === 0) return undefined
  const worst = lags.reduce((a, b) => (b.lag > a.lag ? b : a))
  const owner = memberFields(worst.owner)
  return {
    path: pathOf('consumer-groups', groupId, 'lag-summary'),
    fields: {
      consumer_group_id: groupId,
      max_lag: worst.lag,
      total_lag: lags.reduce((sum, { lag }) => sum + lag, 0n),
      max_lag_consumer_id: owner.consumer_id,
      max_lag_instance_id: owner.instance_id,
      max_lag_client_id: owner.client_id,
      max_lag_topic_name: worst.topic,
      max_lag_partition_id: worst.partition,
    },
    links: {
      max_lag_consumer: worst.owner && memberPath(groupId, worst.owner),
      max_lag_partition: partitionPath(worst),
    },
  }
}

function memberFields({
  memberId = '',
  instanceId = null,
  clientId = '',
}: Partial<GroupMemberView> = {}) {
  return { consumer_id: memberId, instance_id: instanceId, client_id: clientId }
}

function memberPath(groupId: string, { memberId }: GroupMemberView): string {
  return pathOf('consumer-groups', groupId, 'consumers', memberId)
}

function lagPath(groupId: string, { topic, partition }: TopicPartition): string {
  return pathOf('consumer-groups', groupId, 'lags', topic, 'partitions', partition)
}
