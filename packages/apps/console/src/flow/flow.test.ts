import { measured } from '@naru/monitoring'
import { describe, expect, it } from 'vitest'
import type { FlowGraph } from '../flow-types.ts'
import { InternalNames } from '../internal-names.ts'
import type { Facts, GroupFact } from './facts.ts'
import { buildGraph } from './graph.ts'
import { maxEdges, maxNodes, type Selection, viewOf } from './view.ts'

const topics = (names: readonly string[], rate = 1) =>
  names.map((name) => ({ name, state: undefined, rate: measured(rate) }))
const lags = (byTopic: Record<string, number>) =>
  new Map(Object.entries(byTopic).map(([topic, lag]) => [topic, measured(lag)]))
const group = (groupId: string, byTopic: Record<string, number>, rest?: Partial<GroupFact>) => {
  const listing = { groupId, type: 'classic', protocolType: 'consumer', state: 'Stable' }
  return { ...listing, lags: lags(byTopic), ...rest }
}
const numbered = (prefix: string, length: number) =>
  Array.from({ length }, (_, index) => `${prefix}-${index}`)
const lagging = (names: readonly string[], lag = 1) =>
  Object.fromEntries(names.map((name) => [name, lag]))

const nothing: Facts = { topics: [], groups: [], connect: undefined, queries: [], mirrors: [] }
const application = '_naru-sql.default_.query.BIG.1.2'
const repartition = `${application}-by-user-repartition`
const running = { state: 'RUNNING', reads: [], writes: [] }
const shop: Facts = {
  topics: topics([
    'orders',
    'big',
    'rejects',
    'eu.stock',
    'dlq.mail',
    'idle',
    'store',
    repartition,
  ]),
  groups: [
    group('billing', { orders: 3 }),
    group('connect-archive', { big: 5, idle: 9 }),
    group(application, { orders: 7, [repartition]: 2 }, { protocolType: 'naru-streams' }),
    group('mail', { 'eu.stock': 4 }, { type: 'share', deadLetterTopic: 'dlq.mail' }),
    group('workers', {}, { protocolType: 'connect' }),
  ],
  connect: {
    storageTopics: ['store'],
    connectors: [
      { ...running, name: 'db', type: 'source', writes: ['orders'] },
      {
        ...running,
        name: 'archive',
        type: 'sink',
        reads: ['big'],
        groupId: 'connect-archive',
        deadLetterTopic: 'rejects',
      },
    ],
  },
  queries: [{ ...running, name: 'BIG', reads: ['orders'], writes: ['big'], groupId: application }],
  mirrors: [{ name: 'eu', state: 'mirroring', lags: lags({ 'eu.stock': 6 }) }],
}

const view = (facts: Partial<Facts>, selection: Selection = {}) =>
  viewOf(buildGraph({ ...nothing, ...facts }), selection)
const ids = ({ nodes }: FlowGraph) => nodes.map(({ id }) => id)
const lines = ({ edges }: FlowGraph) =>
  edges.map(({ from, to, lag, isDeadLetters }) => {
    const label = lag === undefined ? '' : ` lag ${lag?.value ?? 'unknown'}`
    return `${from} > ${to}${isDeadLetters ? ' dead' : label}`
  })

describe('the graph', () => {
  it('joins every kind of node, with the lag of a sink or query on its own edge', () => {
    expect(lines(view(shop))).toEqual([
      'connector:archive > topic:rejects dead',
      'connector:db > topic:orders',
      'group:mail > topic:dlq.mail dead',
      'mirror:eu > topic:eu.stock lag 6',
      'query:BIG > topic:big',
      'topic:big > connector:archive lag 5',
      'topic:eu.stock > group:mail lag 4',
      'topic:orders > group:billing lag 3',
      'topic:orders > query:BIG lag 7',
    ])
    expect(view(shop).unconnected).toEqual({ topics: 1, groups: 0 })
  })

  it('has no trace of a topic that the caller may not describe', () => {
    const narrow = { ...shop, topics: topics(['orders']) }
    for (const selection of [{}, { showsInternal: true }, { search: 'e' }])
      expect(JSON.stringify(view(narrow, selection))).not.toMatch(
        /big|rejects|stock|dlq|idle|repart/,
      )
    expect(view(narrow).unconnected.topics).toBe(0)
    expect(view(narrow, { focus: 'topic:big' })).toEqual(view(narrow, { focus: 'topic:missing' }))
  })

  it('shows the lag of a group that the caller may not describe as unknown', () => {
    expect(lines(view({ ...shop, groups: [] }))).toContain('topic:orders > query:BIG lag unknown')
  })

  it('shows the group of a sink as a group while Connect is absent', () => {
    expect(lines(view({ ...shop, connect: undefined }))).toContain(
      'topic:big > group:connect-archive lag 5',
    )
  })

  it('has internal nodes on request, or in focus', () => {
    expect(lines(view(shop, { showsInternal: true }))).toEqual(
      expect.arrayContaining([
        `topic:${repartition} > query:BIG lag 2`,
        'topic:big > group:connect-archive lag 5',
      ]),
    )
    expect(ids(view(shop, { focus: 'topic:store' }))).toEqual(['topic:store'])
  })
})

describe('internal names', () => {
  const names = new InternalNames(shop.connect)
  const hasGroup = (groupId: string, protocolType = 'consumer') =>
    names.hasGroup({ groupId, protocolType })

  it('are reserved or reported', () => {
    const own = [
      '__consumer_offsets',
      '_schemas',
      '_naru-console-history',
      '_mirror-state',
      'connect-status',
      'store',
      repartition,
    ]
    expect(own.filter((name) => !names.hasTopic(name))).toEqual([])
    expect([
      hasGroup('connect-archive'),
      hasGroup(application),
      hasGroup('any', 'sr'),
    ]).not.toContain(false)
  })

  it('are never guessed', () => {
    const users = ['_staging', '__drafts', '_unmirrored.orders', 'connect-events', 'app-changelog']
    expect(users.filter((name) => names.hasTopic(name) || hasGroup(name))).toEqual([])
    expect(hasGroup('connect-db')).toBe(false)
  })
})

describe('a view', () => {
  it('focuses on the upstream and downstream, without their other branches', () => {
    const focused = view(shop, { focus: 'query:BIG' })
    expect(ids(focused).join(' ')).toBe(
      'connector:archive connector:db query:BIG topic:big topic:orders topic:rejects',
    )
    expect(focused.marked).toEqual(['query:BIG'])
  })

  it('searches within the focus, and finds unconnected topics', () => {
    expect(ids(view(shop, { search: 'IDLE' }))).toEqual(['topic:idle'])
    expect(ids(view(shop, { focus: 'query:BIG', search: 'billing' }))).toEqual([])
  })

  it('follows a cycle once', () => {
    const queries = [{ ...running, name: 'Q', reads: ['a', 'a'], writes: ['a'] }]
    expect(lines(view({ topics: topics(['a']), queries }, { focus: 'topic:a' }))).toHaveLength(2)
  })

  const many = numbered('t', 1000)

  it('counts 1,000 unconnected topics, and bundles them in a search', () => {
    expect(view({ topics: topics(many) })).toMatchObject({
      nodes: [],
      unconnected: { topics: 1000 },
    })
    expect(view({ topics: topics(many) }, { search: 't-9' })).toMatchObject({
      nodes: [{ id: 'bundle:t-9', topics: 111 }],
      marked: ['bundle:t-9'],
    })
  })

  it('bundles the topics that have the same edges, and opens a bundle up to the limit', () => {
    const facts = {
      topics: topics(many),
      groups: [group('all', lagging(many, 2)), group('one', { 't-5': 1 })],
    }
    expect(lines(view(facts))).toEqual([
      'bundle:t-0 > group:all lag 1998',
      'topic:t-5 > group:all lag 2',
      'topic:t-5 > group:one lag 1',
    ])
    expect(view(facts).nodes.at(-1)).toMatchObject({ topics: 999, rate: measured(999) })
    const opened = view(facts, { focus: 'bundle:t-0' })
    expect([opened.nodes.length, opened.omitted]).toEqual([maxNodes, 1000 - maxNodes])
    expect(ids(opened)).toContain('group:all')
  })

  it('counts the topics of a bundle in the size of its pipeline', () => {
    const [small, bundled] = [many.slice(0, 60), many.slice(60, 80)]
    const groups = small.flatMap((name) => ['a', 'b'].map((id) => group(name + id, { [name]: 0 })))
    groups.push(group('all', lagging(bundled)))
    expect(ids(view({ topics: topics([...small, ...bundled]), groups }))).toContain('group:all')
  })

  it('keeps whole pipelines within its limits, whatever the rates and lags', () => {
    const pairs = (lag: number) => {
      const groups = many.map((name, index) => group(name, { [name]: lag * index }))
      return view({ topics: topics(many, lag), groups })
    }
    expect([pairs(1).edges.length, pairs(1).omitted]).toEqual([maxNodes / 2, 2000 - maxNodes])
    expect(ids(pairs(0))).toEqual(ids(pairs(1)))
    const groups = numbered('g', 100).map((name) => group(name, lagging(many.slice(0, 8))))
    expect(view({ topics: topics(many), groups }).edges.length).toBeLessThanOrEqual(maxEdges)
  })
})
