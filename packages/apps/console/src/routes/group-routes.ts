import { NaruError } from '@naru/client'
import { type Caller, Type } from '@naru/service-kit'
import type { Group, GroupPage, OffsetChange, TopicConsumers } from '../api-types.ts'
import { type ConsoleContext, requires } from '../context.ts'
import type { FlowSources } from '../flow/sources.ts'
import { GroupReader } from '../groups/group-reader.ts'
import { RecordTimes } from '../groups/record-times.ts'
import {
  offsetShape,
  partitionShape,
  positionOf,
  positionShape,
} from '../records/search-request.ts'
import { topicParams } from './topic-routes.ts'

export const groupParams = Type.Object({ group: Type.String({ minLength: 1 }) })
const listing = Type.Object({
  filter: Type.Optional(Type.String()),
  type: Type.Optional(Type.Literal('share')),
  internal: Type.Optional(Type.Boolean()),
  offset: Type.Optional(Type.Integer({ minimum: 0 })),
  limit: Type.Optional(Type.Integer({ minimum: 1, maximum: 100 })),
})
const reset = Type.Object({
  topic: Type.Optional(Type.String()),
  to: positionShape,
})
const commit = Type.Array(
  Type.Object({
    topic: Type.String(),
    partition: partitionShape,
    after: offsetShape,
  }),
  { minItems: 1 },
)

const topicsOf = (offsets: typeof commit.static) =>
  [...new Set(offsets.map(({ topic }) => topic))].join(', ')

export function addGroupRoutes({ app, clock, memory }: ConsoleContext, sources: FlowSources): void {
  const readers = new WeakMap<Caller, GroupReader>()
  const readerFor = (caller: Caller) => {
    const reader =
      readers.get(caller) ?? new GroupReader(caller.client, new RecordTimes(caller, memory, clock))
    readers.set(caller, reader)
    return reader
  }
  const [config, params] = [requires.user, groupParams]
  // Lag costs several requests per group, so only one page is described.
  app.get(
    '/api/groups',
    { config, schema: { querystring: listing } },
    async ({ caller, query }): Promise<GroupPage> => {
      const { filter = '', offset = 0, limit = 25 } = query
      const { groups: allGroups, queues } = caller.client.admin
      const all = await (query.type === 'share' ? queues : allGroups).list()
      const hidden = query.internal ? undefined : await sources.internalNames(caller)
      const matching = all.filter(
        (group) =>
          group.groupId.toLowerCase().includes(filter.toLowerCase()) && !hidden?.hasGroup(group),
      )
      const groups = await readerFor(caller).summarize(matching.slice(offset, offset + limit))
      return { total: matching.length, groups }
    },
  )

  app.get(
    '/api/groups/:group',
    { config, schema: { params } },
    ({ caller, params }): Promise<Group> => readerFor(caller).describe(params.group),
  )

  app.get(
    '/api/topics/:topic/consumers',
    { config: requires.topic('describe'), schema: { params: topicParams } },
    ({ caller, params }): Promise<TopicConsumers> => readerFor(caller).consumersOf(params.topic),
  )

  app.delete('/api/groups/:group', { config, schema: { params } }, async ({ caller, params }) => {
    await caller.client.admin.groups.delete(params.group)
    return {}
  })

  app.post(
    '/api/groups/:group/reset-plan',
    { config: { ...config, audit: { exempt: 'A dry run' } }, schema: { params, body: reset } },
    async ({ caller, params, body: { topic, to } }): Promise<OffsetChange[]> => {
      const request = { to: positionOf(to), ...(topic && { topics: [{ topic }] }) }
      const plan = await caller.client.admin.groups.resetOffsets(params.group, request, {
        dryRun: true,
      })
      return plan.map((entry) => ({
        ...entry,
        before: entry.before?.toString(),
        after: String(entry.after),
      }))
    },
  )

  // Takes the offsets that `reset-plan` returned, so that the result is what the user previewed. A
  // position such as "latest" could have moved since.
  app.put(
    '/api/groups/:group/offsets',
    { config: { ...config, audit: { describe: topicsOf } }, schema: { params, body: commit } },
    async ({ caller, params, body }) => {
      const offsets = body.map(({ topic, partition, after }) => {
        return { topic, partition, offset: BigInt(after), leaderEpoch: -1, metadata: '' }
      })
      const { groups, queues } = caller.client.admin
      const group = await groups.describe(params.group).catch((error: unknown) => {
        if (!NaruError.is(error) || error.kafka?.name !== 'GROUP_ID_NOT_FOUND') throw error
      })
      if (group?.type === 'share') await queues.setOffsets(params.group, offsets)
      else await groups.commit(params.group, offsets)
      return {}
    },
  )
}
