// Versions: 1 throttle; 3 several members, static ones too (KIP-345); 4 flexible; 5 reason
// (KIP-800).
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

export const leaveGroupApi = defineApi({
  key: 13,
  name: 'LeaveGroup',
  versions: [0, 5],
  flexibleSince: 4,
  request: s.struct({
    groupId: s.string,
    memberId: s.until(2, s.string, ''),
    members: s.since(
      3,
      s.array(
        s.struct({
          /** Empty for a static member that is removed by its instance id alone. */
          memberId: s.string,
          groupInstanceId: s.nullableString,
          reason: s.since(5, s.nullableString, null),
        }),
      ),
      [],
    ),
  }),
  response: s.struct({
    throttleTimeMs: s.since(1, s.int32, 0),
    errorCode: s.int16,
    members: s.since(
      3,
      s.array(
        s.struct({ memberId: s.string, groupInstanceId: s.nullableString, errorCode: s.int16 }),
      ),
      [],
    ),
  }),
})
