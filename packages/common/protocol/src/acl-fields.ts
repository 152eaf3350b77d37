/** The wire form of ACLs and ACL filters, which CreateAcls, DescribeAcls and DeleteAcls share. */
import {
  type Acl,
  type AclFilter,
  aclOperations,
  aclPatternTypes,
  aclPermissions,
  aclResourceTypes,
  isError,
  type KafkaError,
  kafkaErrors,
  type Result,
} from '@naru/model'
import type { RequestOf } from './api.ts'
import type { createAclsApi } from './apis/create-acls.ts'
import type { describeAclsApi } from './apis/describe-acls.ts'

type AclFields = RequestOf<typeof createAclsApi>['creations'][number]
export type AclFilterFields = RequestOf<typeof describeAclsApi>

const any = 1
const filterPatternTypes = { ...aclPatternTypes, MATCH: 2 }

export function aclFields(acl: Acl): AclFields {
  const { resourceName, principal, host } = acl
  return {
    resourceType: aclResourceTypes[acl.resourceType],
    resourceName,
    resourcePatternType: aclPatternTypes[acl.patternType],
    principal,
    host,
    operation: aclOperations[acl.operation],
    permissionType: aclPermissions[acl.permission],
  }
}

export function aclFilterFields(filter: AclFilter): AclFilterFields {
  const { resourceType, patternType, operation, permission } = filter
  return {
    resourceTypeFilter: resourceType ? aclResourceTypes[resourceType] : any,
    resourceNameFilter: filter.resourceName ?? null,
    patternTypeFilter: patternType ? filterPatternTypes[patternType] : any,
    principalFilter: filter.principal ?? null,
    hostFilter: filter.host ?? null,
    operation: operation ? aclOperations[operation] : any,
    permissionType: permission ? aclPermissions[permission] : any,
  }
}

export function parseAcl(fields: AclFields): Result<Acl> {
  const { resourceName, principal, host } = fields
  return firstError({
    resourceType: nameOf('Resource type', aclResourceTypes, fields.resourceType),
    resourceName,
    patternType: nameOf('Pattern type', aclPatternTypes, fields.resourcePatternType),
    principal,
    host,
    operation: nameOf('Operation', aclOperations, fields.operation),
    permission: nameOf('Permission type', aclPermissions, fields.permissionType),
  })
}

/** Every field of the result is present, if only as undefined. */
export function parseAclFilter(fields: AclFilterFields): Result<AclFilter> {
  const nameOrAny = <Name extends string>(subject: string, codes: Codes<Name>, code: number) =>
    code === any ? undefined : nameOf(subject, codes, code)
  return firstError({
    resourceType: nameOrAny('Resource type', aclResourceTypes, fields.resourceTypeFilter),
    resourceName: fields.resourceNameFilter ?? undefined,
    patternType: nameOrAny('Pattern type', filterPatternTypes, fields.patternTypeFilter),
    principal: fields.principalFilter ?? undefined,
    host: fields.hostFilter ?? undefined,
    operation: nameOrAny('Operation', aclOperations, fields.operation),
    permission: nameOrAny('Permission type', aclPermissions, fields.permissionType),
  })
}

type Codes<Name extends string> = Readonly<Record<Name, number>>

function nameOf<Name extends string>(
  subject: string,
  codes: Codes<Name>,
  code: number,
): Result<Name> {
  const name = (Object.keys(codes) as Name[]).find((candidate) => codes[candidate] === code)
  if (name !== undefined) return name
  const message = `${subject} must be one of ${Object.values(codes).join(', ')}, got ${code}`
  return kafkaErrors.INVALID_REQUEST.withMessage(message)
}

function firstError<T extends object>(fields: T) {
  return (
    Object.values(fields).find((field) => isError(field)) ??
    (fields as { [F in keyof T]: Exclude<T[F], KafkaError> })
  )
}
