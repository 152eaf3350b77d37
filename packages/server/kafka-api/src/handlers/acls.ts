import { validateAcl } from '@naru/metadata'
import {
  type Acl,
  type AclFilter,
  errorOf,
  isError,
  kafkaErrors,
  matchesAclFilter,
} from '@naru/model'
import { closeConnection, defineHandler } from '@naru/network'
import {
  aclFields,
  aclResources,
  apis,
  parseAcl,
  parseAclFilter,
  type ResponseOf,
} from '@naru/protocol'
import { errorFields } from '../error-fields.ts'
import type { Ports } from '../ports.ts'
import { encodeInSteps, stepCounter } from '../response-steps.ts'

type AclPorts = Pick<Ports, 'access' | 'metadata' | 'executor'>
type DescribedResource = ResponseOf<typeof apis.describeAcls>['resources'][number]

const securityDisabled = kafkaErrors.SECURITY_DISABLED.withMessage(
  'No authorizer is configured on the broker; see authorizer.class.name',
)

export function describeAcls({ access, metadata, executor }: AclPorts) {
  return defineHandler(apis.describeAcls, async (request, caller) => {
    const filter = access === undefined ? securityDisabled : parseAclFilter(request)
    if (isError(filter)) return { ...errorFields(filter), resources: [] }
    // A copy, because the ACLs may change during a pause.
    const steps = describeMatches([...metadata.image.acls.values()], filter, caller.apiVersion)
    const resources = await executor.build(steps, caller)
    return resources === undefined ? closeConnection : { ...errorFields(undefined), resources }
  })
}

function* describeMatches(acls: readonly Acl[], filter: AclFilter, apiVersion: number) {
  const isStepDone = stepCounter()
  const byPattern = new Map<string, DescribedResource>()
  for (const acl of acls) {
    if (isStepDone()) yield
    if (!matchesAclFilter(filter, acl)) continue
    const entry = wireAcl(acl)
    const { resourceType, patternType, resourceName } = entry
    const key = `${resourceType} ${patternType} ${resourceName}`
    const resource = byPattern.get(key)
    if (resource !== undefined) resource.acls.push(entry)
    else byPattern.set(key, { resourceType, patternType, resourceName, acls: [entry] })
  }
  const builder = aclResources.builder(apis.describeAcls.responseVersion(apiVersion))
  return yield* encodeInSteps(builder, byPattern.values())
}

export function createAcls({ access, metadata, executor }: AclPorts) {
  return defineHandler(apis.createAcls, async ({ creations }) => {
    const parsed = await executor.mutate(creations, (fields) => {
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

function wireAcl(acl: Acl) {
  const fields = aclFields(acl)
  return Object.assign(fields, { patternType: fields.resourcePatternType })
}
