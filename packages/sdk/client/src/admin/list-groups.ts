import { apis, lazyListGroupsApi, type ResponseOf } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import type { Connection } from '../connection/connection.ts'
import { checkErrorCode } from '../errors.ts'
import { listFromAllBrokers } from './all-brokers.ts'
import type { GroupListing } from './group-views.ts'

type ListedGroup = ResponseOf<typeof apis.listGroups>['groups'][number]

const allGroups = { statesFilter: [], typesFilter: [] }

/** The groups of all brokers, unsorted. */
export function listGroups(cluster: Cluster): Promise<GroupListing[]> {
  return listFromAllBrokers(cluster, listGroupsOn)
}

export async function listGroupsOn(connection: Connection): Promise<GroupListing[]> {
  const { errorCode, groups } = await connection.request(apis.listGroups, allGroups)
  checkErrorCode(errorCode, 'list groups', { address: connection.address })
  return groups.map(listingOf)
}

/** Like {@link listGroups}, but each group is decoded only when the iterator reaches it. */
export async function listGroupsLazily(cluster: Cluster): Promise<Iterable<GroupListing>> {
  const lists = await listFromAllBrokers(cluster, async (connection) => {
    const { errorCode, elements } = await connection.request(lazyListGroupsApi, allGroups)
    checkErrorCode(errorCode, 'list groups', { address: connection.address })
    return [elements]
  })
  return lists.values().flatMap((groups) => Iterator.from(groups).map(listingOf))
}

function listingOf({ groupId, groupType, protocolType, groupState }: ListedGroup): GroupListing {
  return { groupId, type: groupType.toLowerCase(), protocolType, state: groupState }
}
