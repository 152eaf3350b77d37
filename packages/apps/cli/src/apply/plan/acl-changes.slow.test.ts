import type { Acl } from '@naru/client'
import { aclKey } from '@naru/model'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { aclsOf } from '../../security/service-acls.ts'
import { ResourceFiles } from '../file/resource-files.ts'
import type { Caller, Observation } from '../state.ts'
import type { Change } from './change.ts'
import { plan } from './plan.ts'

interface Entry extends Partial<Pick<Acl, 'permission' | 'patternType' | 'host'>> {
  readonly principal: string
  readonly operations: readonly Acl['operation'][]
  /** Without topics, the entry applies to the cluster. */
  readonly topics?: readonly string[]
}

interface File {
  readonly acls?: readonly Entry[]
  readonly users?: object
  readonly topics?: object
}

type Options = Partial<Caller> & Pick<Observation, 'topics'> & { readonly prune?: boolean }

function planFor(files: readonly File[], acls: readonly Acl[], options: Options = {}) {
  const { prune, topics = new Map(), ...caller } = options
  const sources = files.map((file, index) => {
    const entries = file.acls?.map((entry) => (entry.topics ? entry : { ...entry, cluster: true }))
    const text = JSON.stringify({ apiVersion: 'naru/v1', ...file, acls: entries })
    return { name: `${index}.yaml`, text, read: () => '' }
  })
  const { declaration, problems } = new ResourceFiles(sources)
  expect(problems).toEqual([])
  const observed: Observation = {
    caller: { principal: 'User:me', isSuperUser: true, isAllowedByDefault: false, ...caller },
    acls: new Map(acls.map((acl) => [aclKey(acl), acl])),
    users: new Map(['a', 'b'].map((name) => [name, { mechanisms: ['SCRAM-SHA-512'] }])),
    topics,
    configuredPrincipals: [],
    staticDefaults: new Map(),
    inherited: new Map(),
    hiddenTopics: [],
    serviceTopics: new Set(),
    registrations: [],
    passwordMatches: new Map(),
    changedKeys: new Map(),
  }
  return plan(declaration, observed, { prune })
}

function expand(...entries: Entry[]): Acl[] {
  const defaults = { permission: 'ALLOW', patternType: 'LITERAL', host: '*' } as const
  return entries.flatMap(({ operations, topics, ...rule }) => {
    const resourceType = topics ? 'TOPIC' : 'CLUSTER'
    return (topics ?? ['kafka-cluster']).flatMap((resourceName) =>
      operations.map(
        (operation): Acl => ({ ...defaults, ...rule, resourceType, resourceName, operation }),
      ),
    )
  })
}

const textOf = (acl: Acl) => Object.entries(acl).sort().join(' ')
const titleOf = ({ action, kind }: Change) => `${action} ${kind}`

function applied(acls: readonly Acl[], { request }: Change): Acl[] {
  if (!('acls' in request)) throw new Error(`Unexpected ${request.type}`)
  if (request.type === 'createAcls') return [...acls, ...request.acls]
  const deleted = new Set(request.acls.map(textOf))
  return acls.filter((acl) => !deleted.has(textOf(acl)))
}

describe('pairs of resource files', () => {
  const topicNames = ['t', 'tu', 'tuv', 'tv', 'x']
  const covering = (acls: readonly Acl[], topic: string) =>
    acls.filter(({ patternType, resourceName: name }) =>
      patternType === 'PREFIXED' ? topic.startsWith(name) : name === topic || name === '*',
    )
  const requests = ['User:a', 'User:b', 'User:c'].flatMap((user) =>
    ['READ', 'WRITE', 'DESCRIBE'].flatMap((operation) =>
      ['10.0.0.1', '10.0.0.2'].flatMap((host) =>
        topicNames.map((topic) => ({ user, operation, host, topic })),
      ),
    ),
  )

  /** Kafka's rules of authorization, with none of the code under test. */
  function allowedBy(acls: readonly Acl[], isAllowedByDefault: boolean) {
    const allowed = requests.filter(({ user, operation, host, topic }) => {
      const rules = covering(acls, topic)
      if (rules.length === 0) return isAllowedByDefault
      const own = rules.filter(
        (acl) => [user, 'User:*'].includes(acl.principal) && [host, '*'].includes(acl.host),
      )
      const names = (acl: Acl) => [operation, 'ALL'].includes(acl.operation)
      if (own.some((acl) => acl.permission === 'DENY' && names(acl))) return false
      return own.some(
        (acl) => acl.permission === 'ALLOW' && (names(acl) || operation === 'DESCRIBE'),
      )
    })
    return new Set(allowed)
  }

  const entry = fc
    .record({
      principal: fc.constantFrom('User:a', 'User:b', 'User:*'),
      operations: fc.subarray<Acl['operation']>(['READ', 'WRITE', 'DESCRIBE', 'ALL'], {
        minLength: 1,
      }),
      topics: fc.subarray(['t', 'tu', '*'], { minLength: 1, maxLength: 2 }),
      patternType: fc.constantFrom('LITERAL', 'PREFIXED'),
      permission: fc.constantFrom('ALLOW', 'ALLOW', 'DENY'),
      host: fc.constantFrom('*', '*', '10.0.0.1'),
    })
    .filter(({ patternType, topics }) => patternType === 'LITERAL' || !topics.includes('*'))
  const entries = fc.array(entry, { maxLength: 4 })
  /** B is split over two files, of which one repeats a part of A. */
  const pairs = fc
    .tuple(entries, entries, entries, fc.subarray(['a', 'b']), fc.boolean())
    .map(([shared, onlyA, onlyB, names, isAllowedByDefault]) => {
      const users = Object.fromEntries(names.map((name) => [name, {}]))
      const [a, b] = [
        [...shared, ...onlyA],
        [...shared, ...onlyB],
      ] as const
      const named = [...b.map(({ principal }) => principal), ...names.map((name) => `User:${name}`)]
      const expected = expand(...b, ...a.filter(({ principal }) => !named.includes(principal)))
      return { a, files: [{ acls: shared, users }, { acls: onlyB }], expected, isAllowedByDefault }
    })
  const afterApplying = (acls: readonly Entry[]) =>
    planFor([{ acls }], []).changes.reduce<Acl[]>(applied, [])

  it("leaves the principals of the second with exactly its ACLs, and the others with the first's", async () => {
    const property = fc.property(pairs, ({ a, files, expected }) => {
      const before = afterApplying(a)
      const { changes, problems } = planFor(files, before)
      const after = changes.reduce(applied, before)
      expect(problems).toEqual([])
      expect(new Set(after.map(textOf))).toEqual(new Set(expected.map(textOf)))
      expect(planFor(files, after).changes).toEqual([])
    })
    await fc.assert(property)
  })

  it('never interrupts what both allow, allows what both deny, or opens a topic to everyone', async () => {
    const property = fc.property(pairs, ({ a, files, expected, isAllowedByDefault }) => {
      let acls = afterApplying(a)
      const { changes, problems } = planFor(files, acls, { isAllowedByDefault })
      const opens = topicNames.some(
        (topic) => covering(acls, topic).length > 0 && covering(expected, topic).length === 0,
      )
      expect(problems.length > 0).toBe(opens && isAllowedByDefault)
      const first = allowedBy(acls, isAllowedByDefault)
      const last = allowedBy(expected, isAllowedByDefault)
      for (const change of problems.length > 0 ? [] : changes) {
        acls = applied(acls, change)
        const current = allowedBy(acls, isAllowedByDefault)
        expect([...first.intersection(last).difference(current)]).toEqual([])
        expect([...current.difference(first.union(last))]).toEqual([])
      }
    })
    await fc.assert(property, { numRuns: 300 })
  })
})

const reader: Entry = { principal: 'User:a', operations: ['READ'], topics: ['t'] }
const owner: Entry = { ...reader, operations: ['ALL'] }
const administrator: Entry = { principal: 'User:me', operations: ['ALL'] }

it('says what it revokes, and does so before a new user can log in', () => {
  const users = { c: { password: `\${secret:C}` } }
  const before = expand(owner, { ...reader, permission: 'DENY' })
  expect(planFor([{ acls: [reader], users }], before).changes).toMatchObject([
    { action: 'create', kind: 'ACLs' },
    {
      details: ['ALLOW User:a ALL on TOPIC t (LITERAL) from *'],
      caution: 'these grants are revoked',
    },
    { action: 'create', kind: 'user' },
    { action: 'delete', caution: 'lifting a denial can widen access' },
  ])
})

it('leaves ACLs alone if no file has that section', () => {
  expect(planFor([{ users: { a: {} } }], expand(owner)).changes).toEqual([])
})

it("deletes a topic before the topic's last ACL", () => {
  const options = {
    topics: new Map([['t', { configs: {} }]]),
    prune: true,
    isAllowedByDefault: true,
  }
  const { changes, problems } = planFor([{ topics: {}, acls: [] }], expand(owner), options)
  expect(problems).toEqual([])
  expect(changes.map(titleOf)).toEqual(['delete topic', 'delete ACLs'])
})

it('cautions a caller who cannot tell whether a resource would be open', () => {
  const options = { isAllowedByDefault: undefined }
  const { changes, problems } = planFor([{ users: { a: {} }, acls: [] }], expand(owner), options)
  expect(problems).toEqual([])
  expect(changes[0]?.caution).toContain('loses its last ACL')
})

it.each<Partial<Entry>>([{ operations: ['DESCRIBE'] }, { host: '10.0.0.1' }])(
  "rejects narrowing the caller's administration to %j",
  (edit) => {
    const files = [{ acls: [{ ...administrator, ...edit }] }]
    expect(planFor(files, expand(administrator), { isSuperUser: false }).problems).toMatchObject([
      { message: expect.stringContaining('from you, User:me') },
    ])
    const unknown = planFor(files, expand(administrator), { principal: undefined })
    expect(unknown.changes.map(titleOf)).toEqual(['create ACLs'])
    expect(unknown.warnings).toEqual([expect.stringContaining('which may be yours')])
  },
)

it("revokes the caller's other grants", () => {
  const before = expand(administrator, { ...owner, principal: 'User:me' })
  expect(planFor([{ acls: [administrator] }], before, { isSuperUser: false })).toMatchObject({
    changes: [{ action: 'delete' }],
    problems: [],
  })
})

it("keeps a service's ACLs with a warning, and rejects a denial of its state", () => {
  const named = planFor([{ acls: [{ ...reader, principal: 'User:naru-sql' }] }], aclsOf('sql'))
  expect(named.changes.map(titleOf)).toEqual(['create ACLs'])
  expect(named.warnings).toEqual([expect.stringMatching(/^kept ALLOW User:naru-sql .* other ACLs/)])
  const denial: Entry = { ...reader, principal: 'User:*', permission: 'DENY', topics: ['*'] }
  expect(planFor([{ acls: [denial] }], aclsOf('registry')).problems).toMatchObject([
    { message: expect.stringContaining('READ on TOPIC _schemas from User:naru-registry') },
  ])
})
