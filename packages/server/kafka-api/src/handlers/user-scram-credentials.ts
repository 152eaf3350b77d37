import { kafkaErrors } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis } from '@naru/protocol'
import { errorFields } from '../error-fields.ts'
import type { Ports } from '../ports.ts'

type UserPorts = Pick<Ports, 'scramUsers' | 'executor'>

export function describeUserScramCredentials({ scramUsers, executor }: UserPorts) {
  return defineHandler(apis.describeUserScramCredentials, async ({ users }) => {
    const names = users?.length ? users.map(({ name }) => name) : scramUsers.names()
    const requests = Map.groupBy(names, (name) => name)
    const results = await executor.query(requests, ([user, { length: count }]) => {
      const credentialInfos = count > 1 ? [] : scramUsers.describe(user)
      const error =
        count > 1
          ? kafkaErrors.DUPLICATE_RESOURCE.withMessage(`User ${user} is named more than once`)
          : kafkaErrors.RESOURCE_NOT_FOUND.withMessage(`User ${user} has no SCRAM credentials`)
      return { user, credentialInfos, ...errorFields(credentialInfos[0] ? undefined : error) }
    })
    return { ...errorFields(undefined), results }
  })
}

export function alterUserScramCredentials({ scramUsers, executor }: UserPorts) {
  return defineHandler(apis.alterUserScramCredentials, async ({ deletions, upsertions }) => {
    const byUser = Map.groupBy([...deletions, ...upsertions], ({ name }) => name)
    const results = await executor.mutate(byUser, async ([user, changes]) => ({
      user,
      ...errorFields(await scramUsers.alter(user, changes)),
    }))
    return { results }
  })
}
