// KIP-140. Versions: 1 prefixed patterns (KIP-290); 2 flexible; 3 the USER resource (KIP-373).
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

export const createAclsApi = defineApi({
  key: 30,
  name: 'CreateAcls',
  versions: [1, 3],
  flexibleSince: 2,
  request: s.struct({
    creations: s.array(
      s.struct({
        resourceType: s.int8,
        resourceName: s.string,
        resourcePatternType: s.int8,
        principal: s.string,
        host: s.string,
        operation: s.int8,
        permissionType: s.int8,
      }),
    ),
  }),
  response: s.struct({
    throttleTimeMs: s.int32,
    results: s.array(s.struct({ errorCode: s.int16, errorMessage: s.errorMessage })),
  }),
})
