/** The encoding of ACLs and quota entities, in records and in commands. */
import {
  type AclOperation,
  type AclPatternType,
  type AclPermission,
  type AclResourceType,
  aclOperations,
  aclPatternTypes,
  aclPermissions,
  aclResourceTypes,
} from '@naru/model'
import { array, nullableString, string, struct } from '@naru/protocol'
import { enumeration } from '../enumeration.ts'

export const acl = struct({
  resourceType: enumeration(Object.keys(aclResourceTypes) as AclResourceType[]),
  resourceName: string,
  patternType: enumeration(Object.keys(aclPatternTypes) as AclPatternType[]),
  principal: string,
  host: string,
  operation: enumeration(Object.keys(aclOperations) as AclOperation[]),
  permission: enumeration(Object.keys(aclPermissions) as AclPermission[]),
})

export const quotaEntity = array(struct({ entityType: string, entityName: nullableString }))
