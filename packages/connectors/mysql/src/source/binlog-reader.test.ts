import { describe, expect, it } from 'vitest'
import type { BinlogEvent } from './binlog/events.ts'
import { BinlogReader } from './binlog-reader.ts'
import { Catalog } from './catalog.ts'
import { LaterDdl } from './later-ddl.ts'
import { statementParser } from './statement.ts'

const parse = statementParser({ decoderOf: async () => undefined }, false)
const ignore = () => {}
const config = {
  'database.include.list': '',
  'database.exclude.list': '',
  'table.include.list': 'd.t',
  'table.exclude.list': '',
  'signal.data.collection': '',
}

const statement = (sql: string) => ({
  kind: 'statement',
  sql: Buffer.from(sql),
  database: 'd',
  sqlMode: 0,
  accessedDatabases: ['d'],
})

/** A log, and a catalog that has only `tables` in the database `d`. */
function setUp(log: readonly object[], tables = ['t']) {
  const events = log.map((event, pos) => ({
    ...event,
    header: { file: 'f', pos, nextPos: pos + 1, timestampMs: 0, serverId: 1 },
  })) as BinlogEvent[]
  async function* batchOf(start: number, end?: number) {
    yield events.slice(start, end)
  }
  const errors: Error[] = []
  const clock = { monotonic: () => 0 }
  const context = { config, clock, reportError: (error: Error) => errors.push(error) } as never
  const query = async (sql: string) =>
    sql.includes('BASE TABLE') ? tables.map((name) => ({ db: 'd', name })) : []
  const catalog = new Catalog(context, { query } as never)
  const files = { list: async () => ['f'], scan: ({ pos }: { pos: number }) => batchOf(pos) }
  const laterDdl = new LaterDdl(files, parse, catalog)
  const captured = { db: 'd', name: 't', layout: [], capture: {} }
  const lookups = { catalog, laterDdl, parse, tables: { cached: () => captured } }
  const cursor = { position: { file: 'f', pos: 0 }, begin: ignore, advance: ignore }
  const metadata = { begin: ignore, end: ignore, flush: () => [] }
  const versions = {
    names: [],
    unchecked: new Set(),
    adopt: () => false,
    load: ignore,
    stateOf: ignore,
  }
  const state = { cursor, transactions: metadata, versions }
  const cascades = new Proxy({}, { get: (_, name) => (name === 'state' ? undefined : ignore) })
  const reader = new BinlogReader(context, lookups as never, state as never, cascades as never)
  const countErrors = async (end?: number) => {
    await Array.fromAsync(reader.read(batchOf(0, end)))
    return errors.length
  }
  return { laterDdl, countErrors }
}

describe('BinlogReader', () => {
  it.each([
    ['DROP TRIGGER IF EXISTS x', 1],
    ['DROP VIEW w, u', 1],
    ['DROP TABLE u', 1],
    ['RENAME TABLE u TO w', 1],
    ['DROP FUNCTION f', 1],
    ['DROP TABLE w', 0],
    ['DROP TRIGGER o.x', 0],
  ])('checks a statement-format write before %j', async (ddl, errors) => {
    const log = [statement('INSERT INTO u VALUES (f())'), statement(ddl)]
    expect(await setUp(log).countErrors(1)).toBe(errors)
  })

  it('reports a write through a view to a table that is dropped later', async () => {
    const log = ['INSERT INTO v VALUES (1)', 'DROP VIEW v', 'DROP TABLE t'].map(statement)
    expect(await setUp(log, []).countErrors(1)).toBe(1)
  })

  const rows = { kind: 'rows', op: 'c', tableId: 1, body: Buffer.of(0) }
  const savepoint = (name: string) => ({ kind: 'savepoint', name })
  it.each([
    ['before', [rows, savepoint('`S`')], 0],
    ['after', [savepoint('`s`'), rows, savepoint('`t`')], 1],
    ['before the last use of', [savepoint('s'), rows, savepoint('s')], 0],
  ])('checks a rollback with captured rows %s its savepoint', async (_, body, errors) => {
    const log = [{ kind: 'tableMap', tableId: 1 }, ...body, { kind: 'rollbackTo', name: '`s`' }]
    expect(await setUp(log).countErrors()).toBe(errors)
  })
})

describe('LaterDdl', () => {
  it('keeps only the DDL of captured tables, without its text', async () => {
    const { laterDdl } = setUp(['ALTER TABLE u ADD a int', 'DROP TABLE t, u'].map(statement))
    const of = (name: string) => laterDdl.of({ db: 'd', name }, { file: 'f', pos: 0 })
    expect(await of('u')).toEqual([])
    expect(await of('t')).toEqual([{ changes: [{ type: 'DROP', table: { db: 'd', name: 't' } }] }])
  })
})
