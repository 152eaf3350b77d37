import { expect, it } from 'vitest'
import { parseIsolation, parsePosition } from './position.ts'

it.each([
  [undefined, 'latest'],
  [null, 'latest'],
  [{}, 'latest'],
  [{ latest: {} }, 'latest'],
  [{ earliest: {} }, 'earliest'],
  [{ offset: '0' }, 0n],
  [{ offset: '9223372036854775807' }, 9223372036854775807n],
  [{ timestampMs: '0' }, { timestamp: 0n }],
  [{ last: '5' }, -5n],
  [{ last: '0' }, 'latest'],
])('parses %j as %s', (message, position) => {
  expect(parsePosition(message, 'from')).toEqual(position)
})

it.each([
  [{ offset: '-1' }, 'from.offset'],
  [{ timestampMs: '-1' }, 'from.timestamp_ms'],
  [{ last: '-9223372036854775808' }, 'from.last'],
])('rejects %j and names the field', (message, field) => {
  expect(parsePosition(message, 'from')).toMatchObject({ details: { field } })
})

it('parses known isolation levels and rejects unknown ones', () => {
  const names = ['ISOLATION_LEVEL_UNSPECIFIED', 'ISOLATION_LEVEL_READ_UNCOMMITTED']
  expect(names.map((name) => parseIsolation(name))).toEqual(['read_committed', 'read_uncommitted'])
  expect(parseIsolation(7 as never)).toMatchObject({ details: { field: 'isolation_level' } })
})
