// Versions: 1 rebalance timeout; 2 throttle; 4 MEMBER_ID_REQUIRED (KIP-394); 5 static members
// (KIP-345); 6 flexible; 7 protocol type (KIP-559); 8 reason (KIP-800); 9 skip assignment
// (KIP-814).
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

export const joinGroupApi = defineApi({
  key: 11,
  name: 'JoinGroup',
  versions: [0, 9],
  flexibleSince: 6,
  request: s.struct({
    groupId: s.string,
    sessionTimeoutMs: s.int32,
    /** -1 to use the session timeout. */
    rebalanceTimeoutMs: s.since(1, s.int32, -1),
    /** Empty for a new member. */
    memberId: s.string,
    groupInstanceId: s.since(5, s.nullableString, null),
    protocolType: s.string,
    /** The member's supported assignors, in order of preference. */
    protocols: s.array(s.struct({ name: s.string, metadata: s.bytes })),
    reason: s.since(8, s.nullableString, null),
  }),
  response: s.struct({
    throttleTimeMs: s.since(2, s.int32, 0),
    errorCode: s.int16,
    generationId: s.int32,
    protocolType: s.since(7, s.nullableString, null),
    protocolName: s.nullableSince(7, s.nullableString),
    leader: s.string,
    skipAssignment: s.since(9, s.boolean, false),
    memberId: s.string,
    /** For the leader only. */
    members: s.array(
      s.struct({
        memberId: s.string,
        groupInstanceId: s.since(5, s.nullableString, null),
        metadata: s.bytes,
      }),
    ),
  }),
})
