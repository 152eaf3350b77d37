/** Finds the type of a group by trying the describe API of each. */
import { kafkaErrors } from '@naru/model'
import { apis } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import type { Connection } from '../connection/connection.ts'
import { checkErrorCode, NaruError } from '../errors.ts'
import {
  classicGroupView,
  consumerGroupView,
  type GroupListing,
  type GroupView,
  shareGroupView,
} from './group-views.ts'

const { GROUP_ID_NOT_FOUND, UNSUPPORTED_VERSION } = kafkaErrors

export type CoordinatorRequest<T> = (connection: Connection, coordinator: number) => Promise<T>

/** Calls `send` with the group's coordinator, and retries while that moves. */
export function withCoordinator<T>(
  cluster: Cluster,
  groupId: string,
  send: CoordinatorRequest<T>,
): Promise<T> {
  return cluster.retry(async () => {
    const coordinator = await cluster.coordinatorOf(groupId)
    const route = { type: 'group', key: groupId } as const
    return send(await cluster.broker(coordinator, undefined, route), coordinator)
  })
}

/** Resolves with undefined for an unknown group. */
export function findGroup(cluster: Cluster, groupId: string): Promise<GroupView | undefined> {
  return withCoordinator(
    cluster,
    groupId,
    async (connection, coordinator) =>
      (await describeConsumerGroup(connection, groupId, coordinator)) ??
      (await describeClassicGroup(connection, groupId, coordinator)) ??
      (await describeShareGroup(connection, groupId, coordinator)),
  )
}

/** With one request. Resolves with undefined unless the group is of the listed type. */
export function describeListed(
  connection: Connection,
  { groupId, type }: GroupListing,
  coordinator: number,
): Promise<GroupView | undefined> {
  if (type === 'share') return describeShareGroup(connection, groupId, coordinator)
  const describe = type === 'consumer' ? describeConsumerGroup : describeClassicGroup
  return describe(connection, groupId, coordinator)
}

/** Returns undefined for a classic group, or if the broker does not support KIP-848. */
async function describeConsumerGroup(
  connection: Connection,
  groupId: string,
  coordinator: number,
): Promise<GroupView | undefined> {
  const request = { groupIds: [groupId], includeAuthorizedOperations: false }
  const response = await unlessUnsupported(() =>
    connection.request(apis.consumerGroupDescribe, request),
  )
  const group = response?.groups[0]
  if (group === undefined || group.errorCode === GROUP_ID_NOT_FOUND.code) return undefined
  const details = { message: group.errorMessage, address: connection.address }
  checkErrorCode(group.errorCode, `describe group ${groupId}`, details)
  return consumerGroupView(group, coordinator)
}

async function unlessUnsupported<T>(send: () => Promise<T>): Promise<T | undefined> {
  try {
    return await send()
  } catch (error) {
    if (NaruError.is(error, 'NARU_UNSUPPORTED')) return undefined
    throw error
  }
}

async function describeClassicGroup(
  connection: Connection,
  groupId: string,
  coordinator: number,
): Promise<GroupView | undefined> {
  const request = { groups: [groupId], includeAuthorizedOperations: false }
  const { groups } = await connection.request(apis.describeGroups, request)
  const group = groups[0]
  // Before version 6 an unknown group is described as dead (KIP-1043).
  if (group === undefined || group.groupState === 'Dead') return undefined
  const details = { message: group.errorMessage, address: connection.address }
  checkErrorCode(group.errorCode, `describe group ${groupId}`, details)
  return classicGroupView(group, coordinator)
}

/** Returns undefined for another type of group, or if share groups are not enabled. */
async function describeShareGroup(
  connection: Connection,
  groupId: string,
  coordinator: number,
): Promise<GroupView | undefined> {
  const request = { groupIds: [groupId], includeAuthorizedOperations: false }
  const response = await unlessUnsupported(() =>
    connection.request(apis.shareGroupDescribe, request),
  )
  const group = response?.groups[0]
  if (group === undefined) return undefined
  const { errorCode, errorMessage: message } = group
  if (errorCode === GROUP_ID_NOT_FOUND.code || errorCode === UNSUPPORTED_VERSION.code)
    return undefined
  checkErrorCode(errorCode, `describe group ${groupId}`, { message, address: connection.address })
  return shareGroupView(group, coordinator)
}
