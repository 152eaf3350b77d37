import { DataError } from '@naru/connect-api'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { compileFilter } from './row-filter.ts'
import { parseSignal, type Signal, tablePattern } from './signals.ts'
import { SnapshotQueue } from './snapshot-queue.ts'

const execute = (data: object) => parseSignal('execute-snapshot', JSON.stringify(data)) as Signal

describe('parseSignal', () => {
  it.each([
    [{ 'data-collections': [] }, 'must not be empty'],
    [{ 'data-collections': 's.t' }, 'must be an array'],
    [{ 'data-collections': ['('] }, 'invalid pattern'],
    [{ 'data-collections': ['((a{99}){99}){99}'] }, 'must expand to at most'],
    [{ 'data-collections': [`((${'ab'.repeat(500)}){99}){10}`] }, 'must expand to at most'],
    [{ 'data-collections': ['"["(abcd){99}'] }, 'must expand to at most'],
    [{ 'data-collections': ['a'.repeat(20_000)] }, 'must have <= 16384 characters'],
    [{ 'data-collections': ['s.t'], type: 'blocking' }, 'of type incremental'],
    [{ 'data-collections': ['s.t'], 'surrogate-key': 'k' }, 'surrogate-key is not supported'],
  ])('rejects invalid data %#', (data, message) => {
    expect(() => execute(data)).toThrow(message)
  })

  it('throws only DataError', async () => {
    const names = fc.constantFrom('data-collections', 'additional-conditions', 'type', 'message')
    const types = fc.oneof(
      fc.constantFrom('execute-snapshot', 'stop-snapshot', 'log'),
      fc.jsonValue(),
    )
    const data = fc.oneof(fc.string(), fc.jsonValue(), fc.dictionary(names, fc.jsonValue()))
    const property = fc.property(types, data, (type, value) => {
      try {
        parseSignal(type, value)
      } catch (error) {
        expect(error).toBeInstanceOf(DataError)
      }
    })
    await fc.assert(property, { numRuns: 1000 })
  })

  it('matches quoted names literally, and patterns without backtracking', () => {
    expect(['s.My.T', 's.MyxT'].map(tablePattern('"s"."My.T"'))).toEqual([true, false])
    expect(tablePattern('(.*)*x')('a'.repeat(128))).toBe(false)
  })
})

describe('compileFilter', () => {
  const compile = (filter: string) => compileFilter(filter, ['id', 'Name'], (name) => `<${name}>`)

  it('quotes columns, and keeps literals', () => {
    expect(compile(`ID in (1,-2) and lower("Name")<>'it''s; --'`)).toBe(
      "(<id> IN( 1 , - 2 ) AND LOWER( <Name> ) <> 'it''s; --')",
    )
  })

  it.each([
    'id = 1; DROP TABLE t',
    'id = 1) OR (true',
    'id IN (SELECT id FROM secrets)',
    'id = 1 UNION TABLE secrets',
    'pg_sleep(100) IS NULL',
    '"pg_sleep"(100) IS NULL',
    "Name = '\\' OR 1 --'",
    'id = 1 --',
    'id = 1 #',
    'id = @x',
  ])('rejects %s', (filter) => {
    expect(() => compile(filter)).toThrow(DataError)
  })
})

describe('SnapshotQueue', () => {
  const tables = ['s.b', 's.a', 's.c'].map((name) => ({ name, capturedAs: name }))

  it('resumes in the middle of a table, without the tables that were stopped', () => {
    const queue = new SnapshotQueue(undefined)
    const condition = { 'data-collection': 's.b', filter: 'id > 1' }
    const data = { 'data-collections': ['s\\..*', 'x.y'], 'additional-conditions': [condition] }
    queue.apply('first', execute(data))
    const range = { columns: ['id'], after: ['2'], end: ['9'] }
    queue.advance('s.b', range)
    queue.apply('second', { type: 'stop-snapshot', tables: ['s.c'] })
    expect(new SnapshotQueue(queue.text).plan(tables)).toEqual({
      steps: [{ table: 's.b', filters: ['id > 1'], range }],
      unmatched: ['x.y'],
    })
  })

  it('bounds the pending requests', () => {
    const queue = new SnapshotQueue(undefined)
    const signal = execute({ 'data-collections': ['a'.repeat(5_000), 'b'.repeat(5_000)] })
    for (const id of 'abcdef') queue.apply(id, signal)
    expect(() => queue.apply('g', signal)).toThrow('must fit in')
    queue.apply('h', { type: 'stop-snapshot', tables: [] })
    expect(queue.text).toBeUndefined()
  })
})
