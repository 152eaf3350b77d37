// KIP-140. Versions: 1 prefixed patterns (KIP-290); 2 flexible; 3 the USER resource (KIP-373).
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

/** The array of a response that grows with the ACLs. */
export const aclResources = s.incrementalArray(
  s.struct({
    resourceType: s.int8,
    resourceName: s.string,
    patternType: s.int8,
    acls: s.array(
      s.struct({ principal: s.string, host: s.string, operation: s.int8, permissionType: s.int8 }),
    ),
  }),
)

export const describeAclsApi = defineApi({
  key: 29,
  name: 'DescribeAcls',
  versions: [1, 3],
  flexibleSince: 2,
  request: s.struct({
    /** In a filter, code 1 and null match anything. */
    resourceTypeFilter: s.int8,
    resourceNameFilter: s.nullableString,
    patternTypeFilter: s.int8,
    principalFilter: s.nullableString,
    hostFilter: s.nullableString,
    operation: s.int8,
    permissionType: s.int8,
  }),
  response: s.struct({
    throttleTimeMs: s.int32,
    errorCode: s.int16,
    errorMessage: s.errorMessage,
    resources: aclResources,
  }),
})
