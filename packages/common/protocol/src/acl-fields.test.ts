import { type Acl, kafkaErrors } from '@naru/model'
import { expect, it } from 'vitest'
import { aclFields, aclFilterFields, parseAcl, parseAclFilter } from './acl-fields.ts'

const acl: Acl = {
  resourceType: 'GROUP',
  resourceName: 'billing',
  patternType: 'PREFIXED',
  principal: 'User:alice',
  host: '*',
  operation: 'READ',
  permission: 'DENY',
}
const invalid = { code: kafkaErrors.INVALID_REQUEST.code }

it('round-trips an ACL and a filter', () => {
  expect(parseAcl(aclFields(acl))).toEqual(acl)
  for (const filter of [{}, acl]) expect(parseAclFilter(aclFilterFields(filter))).toEqual(filter)
})

it.each(['resourceType', 'resourcePatternType', 'operation', 'permissionType'])(
  'rejects an ACL whose %s is ANY',
  (field) => expect(parseAcl({ ...aclFields(acl), [field]: 1 })).toMatchObject(invalid),
)

it.each(['resourceTypeFilter', 'patternTypeFilter', 'operation', 'permissionType'])(
  'rejects a filter whose %s is unknown',
  (field) => expect(parseAclFilter({ ...aclFilterFields({}), [field]: 0 })).toMatchObject(invalid),
)
