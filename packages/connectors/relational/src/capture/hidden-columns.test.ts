import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { ColumnFilter, requireQualified } from './column-filter.ts'
import { type Hiding, type Layout, noHiding, type Review, reviewColumns } from './hidden-columns.ts'

const filters = new Map<string, ColumnFilter>()

type Transforms = Review['transforms']

const masking =
  (hidden: string, approved = ''): Transforms =>
  (_, column) => {
    if (hidden.split(' ').includes(column)) return 'hidden'
    return approved.split(' ').includes(column) ? 'approved' : undefined
  }

/** Returns a function that describes the table `s.users`, and returns the column at fault. */
function reviewer() {
  let hiding: Hiding = noHiding
  const earlier: string[] = []
  return (rule: string | Transforms, columns: string | Layout, key = 'column.exclude.list') => {
    const [list, transforms] = typeof rule === 'string' ? [rule] : ['', rule]
    const lists = { 'column.include.list': '', 'column.exclude.list': '', [key]: list }
    const filter = filters.getOrInsertComputed(key + list, () => ColumnFilter.of(lists))
    const layout =
      typeof columns === 'string'
        ? { columns: columns.split(' ').map((name) => ({ name })) }
        : columns
    const result = reviewColumns(hiding, { filter, transforms, table: 's.users', layout, earlier })
    earlier.push(...layout.columns.map(({ name }) => name))
    hiding = JSON.parse(JSON.stringify(result.hiding))
    return result.problem && (result.problem.column ?? result.problem.reason)
  }
}

it.each([
  ['an exclusion', 's.users.ssn'],
  ['a transform', masking('ssn')],
  ['a transform that approves of a column', masking('ssn', 'a')],
])('under %s, no migration publishes the values of a hidden column', async (_, rule) => {
  const name = fc.constantFrom('ssn', 'a', 'b', 'c')
  const step = fc.tuple(fc.constantFrom('add', 'drop', 'rename'), name, name)
  await fc.assert(
    fc.property(fc.array(fc.array(step, { maxLength: 4 }), { maxLength: 6 }), (migrations) => {
      const review = reviewer()
      let columns = ['a', 'ssn'].map((name, number) => ({ name, number }))
      const secrets = new Set<number>()
      let count = columns.length
      for (const steps of [[], ...migrations]) {
        for (const [action, name, to] of steps) {
          const has = (wanted: string) => columns.some((it) => it.name === wanted)
          if (action === 'add' && !has(name)) columns = [...columns, { name, number: count++ }]
          if (action === 'drop') columns = columns.filter((it) => it.name !== name)
          if (action === 'rename' && !has(to))
            columns = columns.map((it) => (it.name === name ? { ...it, name: to } : it))
        }
        for (const { name, number } of columns) if (name === 'ssn') secrets.add(number)
        const problem = review(rule, { tableId: 1, columns })
        if (columns.some(({ name, number }) => name !== 'ssn' && secrets.has(number)))
          expect(problem).toBeDefined()
        if (!migrations.flat(2).includes('ssn')) expect(problem).toBeUndefined()
      }
    }),
    { numRuns: 500 },
  )
})

it.each([
  ['excluding the new name too', 's.users.ssn,s.users.tax'],
  ['excluding only the new name', 's.users.tax'],
  ['ending the exclusion', 's.other.ssn'],
  ['masking the new name too', masking('ssn tax')],
  ['approving of the new name', masking('ssn', 'tax')],
  ['ending the mask', masking('')],
])('a rename is settled for good by %s', (_, list) => {
  const review = reviewer()
  const first = typeof list === 'string' ? 's.users.ssn' : masking('ssn')
  review(first, 'id ssn')
  expect(review(first, 'id tax')).toBe('tax')
  expect(review(first, 'id tax')).toBe('tax')
  expect(review(list, 'id tax')).toBeUndefined()
  expect(review(list, 'id tax note')).toBeUndefined()
})

it('the approval of one suspect does not publish another', () => {
  const review = reviewer()
  review(masking('ssn'), 'id ssn')
  expect(review(masking('ssn'), 'id note tax')).toBe('note')
  expect(review(masking('ssn', 'note'), 'id note tax')).toBe('tax')
  expect(review(masking('ssn', 'note tax'), 'id note tax')).toBeUndefined()
})

it('a renamed table must not escape the predicate of a transform', () => {
  const filter = ColumnFilter.of({ 'column.include.list': '', 'column.exclude.list': '' })
  const review = { filter, table: 's.people', layout: { columns: [{ name: 'ssn' }] }, earlier: [] }
  const problemIf = (...tables: string[]) => {
    const transforms = (table: string) => (tables.includes(table) ? 'hidden' : undefined)
    return reviewColumns({ ...noHiding, aliases: ['s.users'] }, { ...review, transforms }).problem
  }
  expect(problemIf('s.users')?.reason).toContain('A transformation hides s.users.ssn')
  expect(problemIf('s.users', 's.people')).toBeUndefined()
})

it('a column that follows the drop of a hidden one is suspect, however much later', () => {
  const review = reviewer()
  review('.*\\.ssn', 'id ssn')
  expect(review('.*\\.ssn', 'id')).toBeUndefined()
  expect(review('.*\\.ssn', 'id tax')).toBe('tax')
})

it('a rename between excluded names needs no decision', () => {
  const review = reviewer()
  for (const columns of ['id ssn', 'id tax', 'id tax note'])
    expect(review('s.users.ssn,(s.users.tax)', columns)).toBeUndefined()
})

it.each([
  ['id nid', 'nid'],
  ['id gone', 'gone'],
  ['id planned', undefined],
])(
  'under an include list, the hidden column of "id ssn" may be in "%s": %s',
  (columns, expected) => {
    const [review, key] = [reviewer(), 'column.include.list']
    const list = 's.users.(id|gone|planned),s.users.n.*'
    for (const earlier of ['id gone ssn', 'id ssn']) review(list, earlier, key)
    expect(review(list, columns, key)).toBe(expected)
    expect(review(`${list},s.users.ssn`, columns, key)).toBeUndefined()
  },
)

it('an exclusion that spells out a column which its table lacks stops that table', () => {
  expect(reviewer()('s.users.snn', 'id ssn')).toContain('has no column snn')
  expect(reviewer()('s.users.(ssn|dbo)', 'id ssn dob')).toContain('has no column dbo')
  expect(reviewer()('s.users.(ssn|DOB)', 'id ssn dob')).toBeUndefined()
  expect(reviewer()('s.users.(ssn|pass.*)', 'id ssn')).toBeUndefined()
  expect(reviewer()('(s.users.dob)', 'id ssn')).toBeUndefined()
})

it.each(['ssn', 'users.ssn', 's.t.c,users\\.ssn'])('rejects the exclusion %s', (list) => {
  expect(() => requireQualified(list, 'schema')).toThrow('expected SCHEMA.TABLE.COLUMN')
})
