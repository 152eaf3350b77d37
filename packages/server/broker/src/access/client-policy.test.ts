import { AclAuthorizer, AclIndex } from '@naru/authorizer'
import { SimulatedClock } from '@naru/fakes'
import { emptyImage, type MetadataRecord } from '@naru/metadata'
import type { Acl } from '@naru/model'
import { expect, it, vi } from 'vitest'
import { ClientPolicy } from './client-policy.ts'

const aclOf = (resourceName: string): Acl => ({
  principal: 'User:alice',
  host: '*',
  operation: 'READ',
  permission: 'ALLOW',
  resourceType: 'TOPIC',
  patternType: 'LITERAL',
  resourceName,
})

it.each([4_000, 12_000])(
  'indexes %i ACLs of a snapshot in steps, and swaps them at once',
  async (count) => {
    const clock = new SimulatedClock()
    const config = new Map<string, unknown>([
      ['authorizer.class.name', 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'],
      ['super.users', ''],
      ['allow.everyone.if.no.acl.found', false],
    ])
    const policy = new ClientPolicy({ config, clock } as never, {} as never)
    using load = vi.spyOn(AclAuthorizer.prototype, 'load')
    policy.load(emptyImage())
    policy.onMetadataRecords([{ type: 'acl', acl: aclOf('old') }])
    const authorizer = load.mock.contexts[0] as AclAuthorizer
    const allowed = () =>
      ['old', 't0', `t${count - 1}`].filter((name) => authorizer.authorize(aclOf(name)))
    const acls = Array.from({ length: count }, (_, index) => aclOf(`t${index}`))
    const snapshot = [
      { type: 'cluster' },
      ...acls.map((acl) => ({ type: 'acl', acl })),
    ] as MetadataRecord[]

    using add = vi.spyOn(AclIndex.prototype, 'add')
    for (const _step of policy.prepareSnapshot(snapshot)) {
      expect(add).toHaveBeenCalledTimes(2_000)
      add.mockClear()
    }
    expect(allowed()).toEqual(['old'])
    policy.onMetadataRecords(snapshot)
    expect(add).not.toHaveBeenCalled()
    expect(allowed()).toEqual(['t0', `t${count - 1}`])
  },
)
