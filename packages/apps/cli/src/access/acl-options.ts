/** The options and the output that the `acl` commands share. */

import { type Field, usageError, type View } from '@naru/cli-kit'
import type { ChangeOptions } from '@naru/cli-kit/client'
import type { AccessRequest, Acl, AclFilter, AclOperation, Client } from '@naru/client'
import { aclKey, clusterResourceName, formatAcl } from '@naru/model'

export interface AclOptions extends ChangeOptions {
  readonly user?: string
  readonly operation?: string[]
  readonly topic?: string[]
  readonly group?: string[]
  readonly transactionalId?: string[]
  readonly cluster?: boolean
  readonly host?: string
  readonly prefix?: boolean
  readonly deny?: boolean
}

const columns = [
  'permission',
  'principal',
  'operation',
  'resourceType',
  'resourceName',
  'patternType',
  'host',
] as const

export function aclView(kind: string): View<Acl> {
  const fields = columns.map(
    (name): Field<Acl> => ({ name, type: 'string', value: (acl) => acl[name] }),
  )
  return { kind, name: formatAcl, fields }
}

/** Each operation on each resource. */
export function requestsOf(options: AclOptions): AccessRequest[] {
  const { user, host = '*' } = options
  const [resources, operations] = [resourcesOf(options), operationsOf(options)]
  if (user === undefined) throw usageError('--user is required')
  if (operations.length === 0) throw usageError('--operation is required')
  if (resources.length === 0) {
    throw usageError('One of --topic, --group, --transactional-id and --cluster is required')
  }
  return resources.flatMap((resource) =>
    operations.map((operation) => ({ ...resource, operation, principal: principalOf(user), host })),
  )
}

/** The ACLs that match every given option, sorted. */
export async function selectAcls({ admin }: Client, options: AclOptions): Promise<Acl[]> {
  const { user, host, prefix, deny } = options
  const [resources, operations] = [resourcesOf(options), operationsOf(options)]
  const filter: AclFilter = {
    principal: user && principalOf(user),
    host,
    patternType: prefix ? 'PREFIXED' : undefined,
    permission: deny ? 'DENY' : undefined,
  }
  const isOn = (acl: Acl) =>
    resources.some(
      ({ resourceType, resourceName }) =>
        acl.resourceType === resourceType && acl.resourceName === resourceName,
    )
  return (await admin.acls.list(filter))
    .filter((acl) => resources.length === 0 || isOn(acl))
    .filter((acl) => operations.length === 0 || operations.includes(acl.operation))
    .sort((a, b) => (aclKey(a) < aclKey(b) ? -1 : 1))
}

function principalOf(user: string): string {
  return user.includes(':') ? user : `User:${user}`
}

function operationsOf({ operation = [] }: AclOptions): AclOperation[] {
  return operation.map((name) => name.toUpperCase().replaceAll('-', '_') as AclOperation)
}

function resourcesOf({ topic, group, transactionalId, cluster }: AclOptions) {
  const named = (resourceType: Acl['resourceType'], names: readonly string[] = []) =>
    names.map((resourceName) => ({ resourceType, resourceName }))
  return [
    ...named('TOPIC', topic),
    ...named('GROUP', group),
    ...named('TRANSACTIONAL_ID', transactionalId),
    ...named('CLUSTER', cluster ? [clusterResourceName] : []),
  ]
}
