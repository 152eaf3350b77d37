// KIP-229. Version 2 is flexible.
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

export const deleteGroupsApi = defineApi({
  key: 42,
  name: 'DeleteGroups',
  versions: [0, 2],
  flexibleSince: 2,
  request: s.struct({ groupsNames: s.array(s.string) }),
  response: s.struct({
    throttleTimeMs: s.int32,
    results: s.array(s.struct({ groupId: s.string, errorCode: s.int16 })),
  }),
})
