import {
  type Client,
  formatPartition,
  type GroupListing,
  NaruError,
  type Position,
} from '@naru/client'
import { type Static, Type } from '@naru/service-kit'
import type { Group, GroupPage, GroupSummary, OffsetChange } from '../api-types.ts'
import { sum } from '../cluster/summaries.ts'
import { type ConsoleContext, requires } from '../context.ts'
import { offsetShape } from '../records/search-request.ts'

const params = Type.Object({ group: Type.String({ minLength: 1 }) })
const listing = Type.Object({
  filter: Type.Optional(Type.String()),
  offset: Type.Optional(Type.Integer({ minimum: 0 })),
  limit: Type.Optional(Type.Integer({ minimum: 1, maximum: 100 })),
})
const reset = Type.Object({
  topic: Type.Optional(Type.String()),
  to: Type.Union([
    Type.Literal('earliest'),
    Type.Literal('latest'),
    Type.Object({ timestampMs: Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER }) }),
    Type.Object({ offset: offsetShape }),
  ]),
})
const commit = Type.Array(
  Type.Object({
    topic: Type.String(),
    partition: Type.Integer({ minimum: 0, maximum: 2 ** 31 - 1 }),
    after: offsetShape,
  }),
  { minItems: 1 },
)

export function addGroupRoutes({ app }: ConsoleContext): void {
  const config = requires.user
  // Lag costs several requests per group, so only one page is described.
  app.get(
    '/api/groups',
    { config, schema: { querystring: listing } },
    async ({ caller, query }): Promise<GroupPage> => {
      const { filter = '', offset = 0, limit = 25 } = query
      const all = await caller.client.admin.groups.list()
      const matching = all.filter(({ groupId }) =>
        groupId.toLowerCase().includes(filter.toLowerCase()),
      )
      const page = matching
        .slice(offset, offset + limit)
        .map((group) => summarize(caller.client, group))
      return { total: matching.length, groups: (await Promise.all(page)).flat() }
    },
  )

  app.get('/api/groups/:group', { config, schema: { params } }, ({ caller, params }) =>
    describeGroup(caller.client, params.group),
  )

  app.delete('/api/groups/:group', { config, schema: { params } }, async ({ caller, params }) => {
    await caller.client.admin.groups.delete(params.group)
    return {}
  })

  app.post(
    '/api/groups/:group/reset-plan',
    { config, schema: { params, body: reset } },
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

  // Takes the plan rather than the position, so that the result is exactly what was previewed.
  app.put(
    '/api/groups/:group/offsets',
    { config, schema: { params, body: commit } },
    async ({ caller, params, body }) => {
      const offsets = body.map(({ topic, partition, after }) => {
        return { topic, partition, offset: BigInt(after), leaderEpoch: -1, metadata: '' }
      })
      await caller.client.admin.groups.commit(params.group, offsets)
      return {}
    },
  )
}

function positionOf(to: Static<typeof reset>['to']): Position {
  if (typeof to === 'string') return to
  return 'offset' in to ? BigInt(to.offset) : { timestamp: BigInt(to.timestampMs) }
}

/** Omits a group that was deleted meanwhile, or that the caller may list but not describe. */
async function summarize(client: Client, { groupId }: GroupListing): Promise<GroupSummary[]> {
  try {
    const { state, protocol, members, topics, lag } = await describeGroup(client, groupId)
    return [{ groupId, state, protocol, members: members.length, topics, lag }]
  } catch (error) {
    if (NaruError.is(error, 'NARU_BROKER') && !error.isRetriable) return []
    throw error
  }
}

async function describeGroup({ admin }: Client, groupId: string): Promise<Group> {
  const view = await admin.groups.describe(groupId)
  const offsets = (await admin.groups.lagOf(view)).map(
    ({ topic, partition, committed, end, lag }) => ({
      topic,
      partition,
      committed: committed?.toString(),
      end: end?.toString(),
      lag: lag === undefined ? undefined : Number(lag),
    }),
  )
  return {
    groupId,
    state: view.state,
    protocol:
      view.protocolType === 'consumer' || view.protocolType === '' ? view.type : view.protocolType,
    coordinator: view.coordinator,
    topics: [...new Set(offsets.map(({ topic }) => topic))],
    lag: sum(offsets, ({ lag = 0 }) => lag),
    members: view.members.map(({ memberId, clientId, host, assigned }) => {
      return { memberId, clientId, host, assigned: assigned.map(formatPartition) }
    }),
    offsets,
  }
}
