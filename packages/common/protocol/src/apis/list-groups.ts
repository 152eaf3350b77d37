// Versions: 1 throttle; 3 flexible; 4 states (KIP-518); 5 types (KIP-848).
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

const responseHead = { throttleTimeMs: s.since(1, s.int32, 0), errorCode: s.int16 }
const listedGroup = s.struct({
  groupId: s.string,
  protocolType: s.string,
  groupState: s.since(4, s.string, ''),
  groupType: s.since(5, s.string, ''),
})

/** The array of a response that grows with the groups. */
export const listedGroups = s.incrementalArray(listedGroup)

export const listGroupsApi = defineApi({
  key: 16,
  name: 'ListGroups',
  versions: [0, 5],
  flexibleSince: 3,
  request: s.struct({
    /** An empty filter matches all groups. */
    statesFilter: s.since(4, s.array(s.string), []),
    typesFilter: s.since(5, s.array(s.string), []),
  }),
  response: s.struct({ ...responseHead, groups: listedGroups }),
})

/** ListGroups for a client that decodes the groups in steps. */
export const lazyListGroupsApi = defineApi({
  ...listGroupsApi.definition,
  response: s.withLazyArray(responseHead, listedGroup),
})
