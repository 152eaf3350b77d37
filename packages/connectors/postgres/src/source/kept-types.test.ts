import { tableVersionHeader } from '@naru/relational'
import { expect, it, vi } from 'vitest'
import { keptTypes } from './kept-types.ts'
import type { SourceContext } from './source-config.ts'
import { microDuration } from './time-types.ts'

const versions = { version: 1, cleared: 0, rewritten: 0, reloaded: 0, replaced: 0, loaded: 0 }
const own = { headers: [tableVersionHeader({ ...versions, server: 'p', table: 's.t' })] }
const stateWith = (name: string, type: string) => ({
  shape: JSON.stringify({ columns: [{ name, type }] }),
})

it.each([
  ['a new topic', undefined, undefined, false],
  ["Debezium's topic", {}, [{ headers: [] }], true],
  ['a topic whose offsets were reset', undefined, [own], false],
  ['a stored array of them', stateWith('term', `${microDuration}[]`), [own], true],
  ['a stored string', stateWith('term', 'io.debezium.time.Interval'), [], false],
  ['a new column', stateWith('other', microDuration), [own], false],
])('decides on microseconds for %s', async (_, offset, records, expected) => {
  const context = {
    config: { 'topic.prefix': 'p', 'topic.delimiter': '.' },
    offset: async () => offset,
    lastRecords: async () => records,
  } as unknown as SourceContext
  expect((await keptTypes(context, 's.t'))('term', microDuration)).toBe(expected)
})

it('logs once that a varbit column keeps the type without leading zeros', async () => {
  const bits = 'io.debezium.data.Bits'
  const warn = vi.fn()
  const context = {
    config: { 'topic.prefix': 'p' },
    offset: async () => stateWith('flags', bits),
    logger: { warn },
  } as unknown as SourceContext
  for (const column of ['flags', 'flags', 'added'])
    expect((await keptTypes(context, 's.t'))(column, bits)).toBe(column === 'flags')
  expect(warn.mock.calls).toMatchObject([['leading-zeros-dropped', { column: 'flags' }]])
})
