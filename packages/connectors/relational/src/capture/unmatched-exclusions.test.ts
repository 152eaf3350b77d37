import { RetriableError } from '@naru/connect-api'
import { expect, it } from 'vitest'
import { ColumnFilter } from './column-filter.ts'
import { UnmatchedExclusions } from './unmatched-exclusions.ts'

function unmatched(pattern: string): UnmatchedExclusions {
  const filter = ColumnFilter.of({ 'column.include.list': '', 'column.exclude.list': pattern })
  const exclusions = new UnmatchedExclusions(filter)
  exclusions.start([pattern])
  return exclusions
}

const users = async () => ['s.users']
const layout = { columns: [{ name: 'id' }, { name: 'ssn' }] }

it.each([
  '.*\\.snn',
  'prod.users.ssn',
  's.user.ssn',
  's.user.(ssn|dob)',
  '(users|people)\\.(ssn|dob)',
  '(?i:.*\\.snn)',
  'ssn|dob',
])('fails at %s', async (pattern) => {
  await expect(unmatched(pattern).check(users)).rejects.toThrow(`has ${pattern}, which matches no`)
})

it.each([
  '(.*\\.password)',
  '(s.later.(ssn|dob))',
  '(s.a\\).[(]b)',
  's.users.snn',
  's.users.(snn|dbo)',
])('does not fail at %s', async (pattern) => {
  await expect(unmatched(pattern).check(users)).resolves.toBeUndefined()
})

it('accepts the pattern of a column that is gone', async () => {
  const exclusions = unmatched('.*\\.dob')
  exclusions.onColumns('s.dropped', ['dob'])
  await expect(exclusions.check(users)).resolves.toBeUndefined()
})

it('waits for the first table', async () => {
  const [right, wrong] = [unmatched('.*\\.ssn'), unmatched('.*\\.snn')]
  for (const exclusions of [right, wrong]) await exclusions.check(async () => [])
  right.onTable('s.users', layout)
  expect(() => wrong.onTable('s.users', layout)).toThrow(RetriableError)
})
