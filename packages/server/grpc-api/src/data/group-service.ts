import { type Clock, TimeSlicer } from '@naru/base'
import type { Client, GroupListing } from '@naru/client'
import type { MetadataImage } from '@naru/metadata'
import { isError } from '@naru/model'
import { type PageRequest, paginate } from '../calls/page.ts'
import type { Service } from '../calls/service.ts'
import type { CallContext } from '../calls/unary-call.ts'
import { deleteOffsets } from './delete-offsets.ts'
import { groupMessage, groupTypeOf, missingGroup, offsetMessage } from './group-message.ts'
import { seekGroup } from './seek-group.ts'
import { type StreamLimits, StreamQuota } from './stream-quota.ts'
import { watchGroup } from './watch-group.ts'

type Groups = Client['admin']['groups']

export function groupService(
  image: MetadataImage,
  clock: Clock,
  limits: StreamLimits,
): Service<'naru.v1.GroupService'> {
  // Watchers buffer no records, but each one polls the coordinator every second.
  const watchers = new StreamQuota(limits, { totalBytes: 0, maxBytes: 0 })
  const slicer = new TimeSlicer(clock)
  /** Wraps a handler with validation of the group id. */
  const withGroup =
    <Q extends { readonly group: string }, R>(handle: (groups: Groups, request: Q) => Promise<R>) =>
    async (request: Q, { caller, signal }: CallContext) => {
      if (request.group === '') return missingGroup
      return handle(caller.client.withSignal(signal).admin.groups, request)
    }
  return {
    name: 'naru.v1.GroupService',
    unary: {
      ListGroups: async (request, { caller, signal }) =>
        paginateGroups(await caller.client.listGroups(signal), request, slicer),
      GetGroup: withGroup(async (groups, { group }) => groupMessage(await groups.describe(group))),
      GetGroupOffsets: withGroup(async (groups, { group }) => {
        return { offsets: (await groups.lag(group)).map(offsetMessage) }
      }),
      SeekGroup: withGroup((groups, request) => seekGroup(image, groups, request)),
      DeleteGroup: withGroup(async (groups, { group, validateOnly }) => {
        await groups.delete(group, { dryRun: validateOnly })
        return {}
      }),
      DeleteGroupOffsets: withGroup(deleteOffsets),
    },
    streams: {
      WatchGroup: ({ group }, { caller, signal }) =>
        watchers.runStream(caller, () =>
          watchGroup(
            { groups: caller.client.withSignal(signal).admin.groups, clock },
            group,
            signal,
          ),
        ),
    },
  }
}

/** During a coordinator change, both coordinators may list a group. A page has it once. */
async function paginateGroups(
  groups: Iterable<GroupListing>,
  request: PageRequest,
  slicer: TimeSlicer,
) {
  const page = await paginate(groups, request, { nameOf: ({ groupId }) => groupId, slicer })
  if (isError(page)) return page
  return {
    groups: page.items.map(({ groupId: group, type, state }) => {
      return { group, type: groupTypeOf(type), state }
    }),
    nextPageToken: page.nextPageToken,
  }
}
