import { validateAcl } from '@naru/metadata'
import { type Acl, errorOf, isError, kafkaErrors, matchesAclFilter } from '@naru/model'
import { defineHandler } from '@naru/network'
import { aclFields, apis, parseAcl, parseAclFilter } from '@naru/protocol'
import { errorFields } from '../error-fields.ts'
import type { Ports } from '../ports.ts'

type AclPorts = Pick<Ports, 'access' | 'metadata'>

const securityDisabled = kafkaErrors.SECURITY_DISABLED.withMessage(
  'No authorizer is configured on the broker; see authorizer.class.name',
)

export function describeAcls({ access, metadata }: AclPorts) {
  return defineHandler(apis.describeAcls, (request) => {
    const filter = access === undefined ? securityDisabled : parseAclFilter(request)
    if (isError(filter)) return { ...errorFields(filter), resources: [] }
    const matches = metadata.image.acls.values().filter((acl) => matchesAclFilter(filter, acl))
    const byPattern = Map.groupBy(
      matches.map(wireAcl),
      ({ resourceType, patternType, resourceName }) =>
        `${resourceType} ${patternType} ${resourceName}`,
    )
    const resources = [...byPattern.values()].map((acls) => ({ ...(acls[0] as WireAcl), acls }))
    return { ...errorFields(undefined), resources }
  })
}

export function createAcls({ access, metadata }: AclPorts) {
  return defineHandler(apis.createAcls, async ({ creations }) => {
    const parsed = creations.map((fields) => {
      const acl = access === undefined ? securityDisabled : parseAcl(fields)
      return isError(acl) ? acl : (validateAcl(acl) ?? acl)
    })
    const acls = parsed.filter((acl): acl is Acl => !isError(acl))
    const result = acls.length > 0 && (await metadata.submit({ type: 'createAcls', acls }))
    return { results: parsed.map((acl) => errorFields(errorOf(acl) ?? errorOf(result))) }
  })
}

export function deleteAcls({ access, metadata }: AclPorts) {
  return defineHandler(apis.deleteAcls, async (request) => {
    const errors = request.filters.map((fields) =>
      access === undefined ? securityDisabled : errorOf(parseAclFilter(fields)),
    )
    const filters = request.filters.filter((_, index) => errors[index] === undefined)
    const result =
      filters.length > 0 ? await metadata.submit({ type: 'deleteAcls', filters }) : { matches: [] }
    let next = 0
    const filterResults = errors.map((invalid) => {
      const deleted = invalid !== undefined || isError(result) ? [] : (result.matches[next++] ?? [])
      return {
        ...errorFields(invalid ?? errorOf(result)),
        matchingAcls: deleted.map((acl) => ({ ...errorFields(undefined), ...wireAcl(acl) })),
      }
    })
    return { filterResults }
  })
}

type WireAcl = ReturnType<typeof wireAcl>

function wireAcl(acl: Acl) {
  const { resourcePatternType: patternType, ...fields } = aclFields(acl)
  return { ...fields, patternType }
}
