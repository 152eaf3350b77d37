import { type Acl, type AclFilter, matchesAclFilter } from '@naru/model'
import { aclFilterFields } from '@naru/protocol'
import * as fc from 'fast-check'
import { beforeEach, expect, it } from 'vitest'
import { emptyImage } from '../image.ts'
import { imageRecords, isSnapshot, restoreImage } from '../records/image-records.ts'
import { decodeMetadataRecords, encodeMetadataRecords } from '../records/records.ts'
import { TestCluster } from '../testing/cluster.ts'
import { decideDeleteAcls } from './acls.ts'

const orders: Acl = {
  resourceType: 'TOPIC',
  resourceName: 'orders',
  patternType: 'LITERAL',
  principal: 'User:alice',
  host: '*',
  operation: 'READ',
  permission: 'ALLOW',
}
const prefixed: Acl = { ...orders, resourceName: 'ord', patternType: 'PREFIXED' }
const wildcard: Acl = { ...orders, resourceName: '*', principal: 'User:bob' }

let cluster: TestCluster
beforeEach(() => {
  cluster = new TestCluster(1)
})

const create = (...acls: Acl[]) => cluster.errorOf({ type: 'createAcls', acls })
const remove = (filter: AclFilter) =>
  cluster.errorOf({ type: 'deleteAcls', filters: [aclFilterFields(filter)] })
const setQuota = (key: string, value: number | null, entityType = 'user') =>
  cluster.errorOf({
    type: 'alterClientQuota',
    entity: [{ entityType, entityName: null }],
    ops: [{ key, value: value ?? 0, remove: value === null }],
    validateOnly: false,
  })

it.each<[AclFilter, Acl[]]>([
  [{}, []],
  [orders, [prefixed, wildcard]],
  [{ resourceName: 'orders' }, [prefixed, wildcard]],
  [{ resourceName: 'ordinals', patternType: 'MATCH' }, [orders]],
  [{ principal: 'User:alice' }, [wildcard]],
  [{ operation: 'ALL' }, [orders, prefixed, wildcard]],
])('deletes the ACLs that match %j', (filter, remaining) => {
  create(orders, prefixed, wildcard, orders)
  expect(remove(filter)).toBeUndefined()
  expect([...cluster.image.acls.values()]).toEqual(remaining)
})

it('reports for each of several filters the ACLs that it matches alone', async () => {
  const acls = [orders, prefixed, wildcard, { ...orders, principal: 'User:bob' }]
  create(...acls)
  const filter = fc.record(
    {
      resourceName: fc.constantFrom('orders', 'ord', '*'),
      patternType: fc.constantFrom('LITERAL', 'PREFIXED', 'MATCH'),
      principal: fc.constantFrom('User:alice', 'User:bob'),
    },
    { requiredKeys: [] },
  )
  await fc.assert(
    fc.property(fc.array(fc.oneof(filter, fc.constantFrom(...acls))), (filters) => {
      const matches = filters.map((each) => acls.filter((acl) => matchesAclFilter(each, acl)))
      const { response } = decideDeleteAcls(cluster.image, {
        filters: filters.map(aclFilterFields),
      })
      expect(response).toEqual({ matches })
    }),
  )
})

it('visits the ACLs equally often for any number of filters with a name or principal', () => {
  let reads = 0
  const watched = new Proxy(orders, {
    get(acl, field) {
      reads++
      return Reflect.get(acl, field)
    },
  })
  cluster.image.acls.set('watched', watched)
  const readsFor = (count: number) => {
    reads = 0
    const filters = Array.from({ length: count }, (_, index) =>
      aclFilterFields(index % 2 ? { principal: `User:${index}` } : { resourceName: `t${index}` }),
    )
    decideDeleteAcls(cluster.image, { filters })
    return reads
  }
  expect(readsFor(100)).toBe(readsFor(2))
})

it.each<Partial<Acl>>([
  { principal: 'alice' },
  { resourceName: '' },
  { resourceName: 'x'.repeat(2_000) },
  { resourceType: 'CLUSTER' },
])('rejects an invalid ACL: %#', (fields) => {
  expect(create({ ...orders, ...fields })).toBe('INVALID_REQUEST')
})

it.each<Parameters<typeof setQuota>>([
  ['producer_byte_rate', 0],
  ['producer_byte_rate', 1.5],
  ['request_percentage', Number.NaN],
  ['controller_mutation_rate', 1],
  ['connection_creation_rate', 1, 'ip'],
])('rejects the quota %s=%d', (...quota) => {
  expect(setQuota(...quota)).toBe('INVALID_REQUEST')
})

it('a snapshot replaces all ACLs and quotas', () => {
  create(orders)
  setQuota('request_percentage', 12.5)
  const snapshot = decodeMetadataRecords(encodeMetadataRecords(imageRecords(cluster.image)))
  const restored = emptyImage()
  restored.acls.set('stale', wildcard)
  restoreImage(restored, snapshot)
  expect(isSnapshot(snapshot)).toBe(true)
  expect(restored.acls).toEqual(cluster.image.acls)
  expect([...restored.clientQuotas.values()]).toEqual([
    { entity: { user: null }, values: { request_percentage: 12.5 } },
  ])
})
