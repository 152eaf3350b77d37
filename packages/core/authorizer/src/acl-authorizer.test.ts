import { type AccessRequest, type Acl, aclKey, decidingAcl, matchesAclFilter } from '@naru/model'
import * as fc from 'fast-check'
import { expect, it, vi } from 'vitest'
import { AclAuthorizer } from './acl-authorizer.ts'
import { AclIndex } from './acl-index.ts'

const request: AccessRequest = {
  principal: 'User:alice',
  host: '10.0.0.1',
  operation: 'READ',
  resourceType: 'TOPIC',
  resourceName: 'orders',
}
const allow = (fields: Partial<Acl> = {}): Acl => ({
  ...request,
  host: '*',
  patternType: 'LITERAL',
  permission: 'ALLOW',
  ...fields,
})
const deny = (fields: Partial<Acl> = {}) => allow({ permission: 'DENY', ...fields })
const prefix = (resourceName: string) => ({ patternType: 'PREFIXED', resourceName }) as const

function authorizerOf(acls: readonly Acl[], allowsByDefault = false): AclAuthorizer {
  const authorizer = new AclAuthorizer({ superUsers: ['User:admin'], allowsByDefault })
  authorizer.load(new AclIndex(acls))
  return authorizer
}

it.each<[string, Acl[], Partial<AccessRequest>]>([
  ['a literal ACL', [allow()], {}],
  ['a wildcard resource', [allow({ resourceName: '*' })], {}],
  ['a prefix', [allow(prefix('ord'))], {}],
  ['a prefix that is the whole name', [allow(prefix('orders'))], {}],
  ['the wildcard principal', [allow({ principal: 'User:*' })], {}],
  ['a matching host', [allow({ host: '10.0.0.1' })], {}],
  ['an IPv4-mapped client address', [allow({ host: '10.0.0.1' })], { host: '::ffff:10.0.0.1' }],
  ["Java's spelling of an IPv6 host", [allow({ host: '0:0:0:0:0:0:0:1' })], { host: '::1' }],
  ['ALL', [allow({ operation: 'ALL' })], {}],
  ['an implied operation', [allow()], { operation: 'DESCRIBE' }],
  ['DESCRIBE despite denied READ', [allow(), deny()], { operation: 'DESCRIBE' }],
  ['a denial for another host', [allow(), deny({ host: '10.0.0.2' })], {}],
  ['a denied super user', [deny({ principal: 'User:*' })], { principal: 'User:admin' }],
])('allows with %s', (_, acls, fields) => {
  expect(authorizerOf(acls).authorize({ ...request, ...fields })).toBe(true)
})

it.each<[string, Acl[]]>([
  ['no ACLs', []],
  ['another resource type', [allow({ resourceType: 'GROUP' })]],
  ['another principal', [allow({ principal: 'User:bob' })]],
  ['another host', [allow({ host: '10.0.0.2' })]],
  ['another operation', [allow({ operation: 'WRITE' })]],
  ['a longer prefix', [allow(prefix('orders-'))]],
  ['an asterisk as a prefix', [allow(prefix('*'))]],
  ['a less specific denial', [allow(), deny({ ...prefix('o'), principal: 'User:*' })]],
  ['a denial of ALL', [allow(), deny({ operation: 'ALL' })]],
])('denies with %s', (_, acls) => {
  expect(authorizerOf(acls).authorize(request)).toBe(false)
})

it('allows by default only resources that no ACL covers', () => {
  const authorizer = authorizerOf([allow({ ...prefix('ord'), principal: 'User:bob' })], true)
  expect(authorizer.authorize(request)).toBe(false)
  expect(authorizer.authorize({ ...request, resourceName: 'payments' })).toBe(true)
})

it('does not allow by default before the ACLs are loaded', () => {
  expect(new AclAuthorizer({ superUsers: [], allowsByDefault: true }).authorize(request)).toBe(
    false,
  )
})

it.each<[Acl[], boolean]>([
  [[], false],
  [[allow()], true],
  [[allow(prefix('orders')), deny()], true],
  [[allow(), deny(prefix('o'))], false],
  [[allow(prefix('ord')), deny({ resourceName: '*' })], false],
])('finds whether any resource is allowed: %#', (acls, expected) => {
  expect(authorizerOf(acls).authorizeAny(request)).toBe(expected)
})

it('decides like a scan of all ACLs after any additions and removals', async () => {
  const name = fc.constantFrom('a', 'ab', 'abc', 'b', '*')
  const acl = fc.record({
    resourceName: name,
    patternType: fc.constantFrom('LITERAL', 'PREFIXED'),
    principal: fc.constantFrom('User:alice', 'User:bob', 'User:*'),
    permission: fc.constantFrom('ALLOW', 'DENY'),
  })
  await fc.assert(
    fc.property(fc.array(acl.map(allow), { size: 'medium' }), name, (toggled, resourceName) => {
      const authorizer = authorizerOf([], true)
      const acls = new Map<string, Acl>()
      for (const each of toggled) {
        if (acls.delete(aclKey(each))) authorizer.remove(each)
        else {
          acls.set(aclKey(each), each)
          authorizer.add(each)
        }
      }
      const filter = { patternType: 'MATCH', resourceName } as const
      const covering = [...acls.values()].filter((each) => matchesAclFilter(filter, each))
      const expected =
        covering.length === 0 || decidingAcl(covering, request)?.permission === 'ALLOW'
      expect(authorizer.authorize({ ...request, resourceName })).toBe(expected)
    }),
  )
})

it('finds an allowed resource exactly if there is one, after any additions and removals', async () => {
  const operation = fc.constantFrom('READ', 'WRITE', 'DESCRIBE', 'ALL')
  const acl = fc.record({
    resourceName: fc.constantFrom('a', 'ab', 'b', '*'),
    patternType: fc.constantFrom('LITERAL', 'PREFIXED'),
    principal: fc.constantFrom('User:alice', 'User:bob', 'User:*'),
    host: fc.constantFrom('*', '10.0.0.2'),
    operation,
    permission: fc.constantFrom('ALLOW', 'DENY'),
  })
  const names = ['a', 'ab', 'b', '*', ''].flatMap((name) => [name, `${name}x`])
  const acls = fc.uniqueArray(acl.map(allow), { selector: aclKey, size: 'medium' })
  await fc.assert(
    fc.property(acls, fc.nat(20), operation, (added, keptCount, operation) => {
      const authorizer = authorizerOf(added)
      for (const each of added.slice(keptCount)) authorizer.remove({ ...each })
      const isAllowed = (resourceName: string) =>
        authorizer.authorize({ ...request, operation, resourceName })
      expect(authorizer.authorizeAny({ ...request, operation })).toBe(names.some(isAllowed))
    }),
  )
})

it.each([100, 1_000])('ignores %i unrelated ACLs in the search for any resource', (count) => {
  const unrelated = Array.from({ length: count }, (_, index) => [
    allow({ resourceName: `read-${index}` }),
    allow({ ...prefix(`other-${index}`), operation: 'WRITE', principal: `User:${index}` }),
  ])
  const authorizer = authorizerOf([...unrelated.flat(), allow({ operation: 'WRITE' })])
  const authorize = vi.spyOn(authorizer, 'authorize')
  expect(authorizer.authorizeAny({ ...request, operation: 'WRITE' })).toBe(true)
  expect(authorize).toHaveBeenCalledTimes(2)
})

it.each([100, 1_000])('decides once on a pattern that allows %i other hosts', (count) => {
  const hosts = Array.from({ length: count }, (_, index) => `10.9.${index >> 8}.${index & 255}`)
  const authorizer = authorizerOf(hosts.map((host) => allow({ host })))
  const authorize = vi.spyOn(authorizer, 'authorize')
  expect(authorizer.authorizeAny(request)).toBe(false)
  expect(authorize).toHaveBeenCalledTimes(2)
})

it('applies Group:* to the members of any group, and to no other user', () => {
  const authorizer = new AclAuthorizer({ superUsers: [], allowsByDefault: false })
  const write = { resourceType: 'TOPIC', resourceName: 't', host: '*', operation: 'WRITE' } as const
  authorizer.load(
    new AclIndex([{ ...write, patternType: 'LITERAL', principal: 'Group:*', permission: 'ALLOW' }]),
  )
  const user = { ...write, principal: 'User:Group:a' }
  const member = { ...user, groups: ['Group:a'] }
  expect([authorizer.authorize(user), authorizer.authorizeAny(user)]).toEqual([false, false])
  expect([authorizer.authorize(member), authorizer.authorizeAny(member)]).toEqual([true, true])
})
