/** The inter-broker operations of the share coordinators. */
import type { CoordinatorTopic, GroupCoordinators } from '@naru/coordinators'
import { isError } from '@naru/model'
import {
  array,
  boolean,
  bytes,
  extension,
  float64,
  int32,
  int64,
  nullableArray,
  string,
  struct,
  tagged,
  uuid,
} from '@naru/protocol'
import type { PageChanges } from '@naru/share-partition'
import type { LeaderChannel } from '../leader-channel.ts'
import type { ShareCoordinators, ShareCoordinatorsOptions } from './share-coordinators.ts'

export type StateOperations = ReturnType<typeof registerStateOperations>

const partitionId = { topicId: uuid, partition: int32 }
const key = { groupId: string, ...partitionId }
export const lineageType = array(struct({ epoch: int32, startOffset: int64 }))
const keyBytes = 64
const offsetBytes = 160
/** The size of a response is not known in advance. This bounds how many share a message. */
const responseBytes = 8 << 10
const pageReadBytes = 512 << 10
/** An empty page is deleted. */
const pagesType = array(struct({ offset: int64, page: bytes }))

export function encodePageChanges(changes: PageChanges) {
  return [...changes].map(([offset, page = '']) => ({ offset, page: Buffer.from(page, 'latin1') }))
}

export function registerStateOperations(
  channel: LeaderChannel,
  topic: Pick<CoordinatorTopic, 'findLeader'>,
  local: Pick<
    ShareCoordinators,
    | 'load'
    | 'write'
    | 'readPages'
    | 'reserve'
    | 'describe'
    | 'describeDelayed'
    | 'version'
    | 'reset'
    | 'delete'
  >,
) {
  const route = ({ groupId }: { groupId: string }) => topic.findLeader(groupId)
  return {
    load: channel.register({
      name: 'loadShareStateV1',
      request: struct({ ...key, leaderEpoch: int32, partitionCount: int32, principal: string }),
      response: struct({
        stateEpoch: int64,
        snapshotLeaderEpoch: int32,
        initialPartitionCount: int32,
        isOverLimit: boolean,
        snapshot: bytes,
      }),
      sizeOf: ({ groupId }) => groupId.length + responseBytes,
      route,
      handle: (request) => local.load(request),
    }),
    write: channel.register({
      name: 'writeShareState',
      request: struct({ ...key, stateEpoch: int64, sequence: int64, snapshot: bytes }),
      response: boolean,
      sizeOf: ({ groupId, snapshot }) => keyBytes + groupId.length + snapshot.length,
      route,
      handle: (request) => local.write(request),
    }),
    ...registerQueueOperations(channel, route, local),
    describe: channel.register({
      name: 'describeShareState',
      request: struct({ groupId: string, countsDelayed: extension(boolean) }),
      response: array(
        struct({
          ...partitionId,
          leaderEpoch: int32,
          startOffset: int64,
          endOffset: int64,
          unfinishedCount: int32,
          deletedCount: tagged(0, 0, int64, 0n),
          delayedCount: extension(int32),
        }),
      ),
      sizeOf: ({ groupId }) => groupId.length + responseBytes,
      route,
      handle: ({ groupId, countsDelayed }) =>
        countsDelayed ? local.describeDelayed(groupId) : local.describe(groupId),
    }),
    version: channel.register({
      name: 'readShareStateVersion',
      request: struct({ groupId: string }),
      response: int64,
      sizeOf: ({ groupId }) => keyBytes + groupId.length,
      route,
      handle: ({ groupId }) => local.version(groupId),
    }),
    reset: channel.register({
      name: 'resetShareStateV1',
      request: struct({
        groupId: string,
        version: int64,
        principal: string,
        offsets: array(struct({ ...partitionId, startOffset: int64, lineage: lineageType })),
      }),
      sizeOf: ({ groupId, offsets }) => groupId.length + offsetBytes * (1 + offsets.length),
      route,
      handle: (request) => local.reset(request),
    }),
    delete: channel.register({
      name: 'deleteShareStateV1',
      request: struct({ groupId: string, version: int64, topicIds: nullableArray(uuid) }),
      sizeOf: ({ groupId, topicIds }) => groupId.length + keyBytes * (1 + (topicIds?.length ?? 0)),
      route,
      handle: (request) => local.delete(request, request.topicIds),
    }),
  }
}

/** The operations for pages and rate limits. */
function registerQueueOperations(
  channel: LeaderChannel,
  route: (request: { groupId: string }) => ReturnType<CoordinatorTopic['findLeader']>,
  local: Pick<ShareCoordinators, 'write' | 'readPages' | 'reserve'>,
) {
  return {
    writePages: channel.register({
      name: 'writeSharePages',
      request: struct({
        ...key,
        stateEpoch: int64,
        sequence: int64,
        confirmedSequence: int64,
        snapshot: bytes,
        pages: pagesType,
      }),
      response: boolean,
      sizeOf: ({ groupId, snapshot, pages }) =>
        pages.reduce(
          (sum, { page }) => sum + page.length,
          keyBytes + groupId.length + snapshot.length,
        ),
      route,
      handle: ({ pages, ...request }) => {
        const changes = pages.map(
          ({ offset, page }) => [offset, page.toString('latin1') || undefined] as const,
        )
        return local.write({ ...request, pages: new Map(changes) })
      },
    }),
    readPages: channel.register({
      name: 'readSharePages',
      request: struct({ ...key, stateEpoch: int64, fromOffset: int64 }),
      response: pagesType,
      sizeOf: () => pageReadBytes,
      route,
      handle: async (request) => {
        const pages = await local.readPages({ ...request, maxBytes: pageReadBytes })
        if (isError(pages)) return pages
        return pages.map(({ offset, encoded }) => ({
          offset,
          page: Buffer.from(encoded, 'latin1'),
        }))
      },
    }),
    reserve: channel.register({
      name: 'reserveShareRecords',
      request: struct({ groupId: string, rate: float64, count: int32 }),
      response: struct({ count: int32, waitMs: float64 }),
      sizeOf: ({ groupId }) => keyBytes + groupId.length,
      route,
      handle: async (request) => local.reserve(request),
    }),
  }
}

/** The questions that a share coordinator asks a group's coordinator. */
export function registerGroupChecks(
  channel: LeaderChannel,
  groups: Pick<GroupCoordinators, 'find' | 'execute'>,
): Pick<ShareCoordinatorsOptions, 'isShareGroup' | 'isNewTopic'> {
  return {
    isShareGroup: channel.register({
      name: 'isShareGroup',
      request: string,
      response: boolean,
      sizeOf: (groupId) => keyBytes + groupId.length,
      route: (groupId) => groups.find(groupId),
      handle: (groupId) =>
        groups.execute<boolean>(groupId, (core, respond) => respond(core.isShareGroup(groupId))),
    }),
    isNewTopic: channel.register({
      name: 'isNewShareTopic',
      request: struct({ groupId: string, name: string, topicId: uuid }),
      response: boolean,
      sizeOf: ({ groupId, name }) => keyBytes + groupId.length + name.length,
      route: ({ groupId }) => groups.find(groupId),
      handle: ({ groupId, name, topicId }) =>
        groups.execute<boolean>(groupId, (core, respond) =>
          respond(core.isNewShareTopic(groupId, name, topicId)),
        ),
    }),
  }
}
