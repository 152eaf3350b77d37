// Versions: 1 throttle; 3 static members (KIP-345); 4 flexible; 5 protocol type and name (KIP-559).
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

export const syncGroupApi = defineApi({
  key: 14,
  name: 'SyncGroup',
  versions: [0, 5],
  flexibleSince: 4,
  request: s.struct({
    groupId: s.string,
    generationId: s.int32,
    memberId: s.string,
    groupInstanceId: s.since(3, s.nullableString, null),
    protocolType: s.since(5, s.nullableString, null),
    protocolName: s.since(5, s.nullableString, null),
    /** From the leader only. */
    assignments: s.array(s.struct({ memberId: s.string, assignment: s.bytes })),
  }),
  response: s.struct({
    throttleTimeMs: s.since(1, s.int32, 0),
    errorCode: s.int16,
    protocolType: s.since(5, s.nullableString, null),
    protocolName: s.since(5, s.nullableString, null),
    assignment: s.bytes,
  }),
})
