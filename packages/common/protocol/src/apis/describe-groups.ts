// For classic groups. Versions: 1 throttle; 3 authorized operations; 4 static members (KIP-345); 5
// flexible; 6 GROUP_ID_NOT_FOUND instead of state Dead for unknown groups (KIP-1043).
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

const authorizedOperationsOmitted = -2147483648

export const describeGroupsApi = defineApi({
  key: 15,
  name: 'DescribeGroups',
  versions: [0, 6],
  flexibleSince: 5,
  request: s.struct({
    groups: s.array(s.string),
    includeAuthorizedOperations: s.since(3, s.boolean, false),
  }),
  response: s.struct({
    throttleTimeMs: s.since(1, s.int32, 0),
    groups: s.array(
      s.struct({
        errorCode: s.int16,
        errorMessage: s.since(6, s.errorMessage, null),
        groupId: s.string,
        groupState: s.string,
        protocolType: s.string,
        /** The selected assignor. Like the member metadata, it is set only in state Stable. */
        protocolData: s.string,
        members: s.array(
          s.struct({
            memberId: s.string,
            groupInstanceId: s.since(4, s.nullableString, null),
            clientId: s.string,
            clientHost: s.string,
            memberMetadata: s.bytes,
            memberAssignment: s.bytes,
          }),
        ),
        authorizedOperations: s.since(3, s.int32, authorizedOperationsOmitted),
      }),
    ),
  }),
})
