// Versions: 1 throttle; 3 static members (KIP-345); 4 flexible.
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

export const heartbeatApi = defineApi({
  key: 12,
  name: 'Heartbeat',
  versions: [0, 4],
  flexibleSince: 4,
  request: s.struct({
    groupId: s.string,
    generationId: s.int32,
    memberId: s.string,
    groupInstanceId: s.since(3, s.nullableString, null),
  }),
  response: s.struct({
    throttleTimeMs: s.since(1, s.int32, 0),
    errorCode: s.int16,
  }),
})
