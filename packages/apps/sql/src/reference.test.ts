// Plans the `sql` blocks of the language reference in order. A table with upper-case headings that
// follows a block lists the rows that its last query yields from the rows inserted so far.
import { readFileSync } from 'node:fs'
import { serdes } from '@naru/client'
import { TopologyTestDriver } from '@naru/streams'
import { expect, it } from 'vitest'
import type { PersistentQuery } from './catalog/catalog.ts'
import { type Source, systemColumns } from './catalog/source.ts'
import { compilePersistentQuery } from './engine/compile-query.ts'
import { insertedRecords, type RecordToProduce } from './engine/insert-values.ts'
import { sourceReader } from './engine/source-reader.ts'
import { sourceSerdes } from './formats/row-serde.ts'
import { parseScript } from './parser/parse.ts'
import { TestEngine } from './testing/test-engine.ts'
import { type KeyedRecord, rowBuilder } from './topology/source-rows.ts'
import { formatValue } from './types/text.ts'

const page = readFileSync(new URL('../../../../docs/reference/SQL.md', import.meta.url), 'utf8')
const examples = page.matchAll(/^```sql\n([^`]*)```\n(?:\n((?:\| [A-Z_]+ )+\|\n(?:\|.*\n)+))?/gm)
const rawSerdes = { keySerde: serdes.bytes, valueSerde: serdes.bytes }

const cellsOf = (line: string) => line.slice(2, -2).split(' | ')

/** The inserted records that `sources` read, in the order of their event times. */
async function inputOf(sources: readonly Source[], inserted: readonly RecordToProduce[]) {
  const input = []
  for (const record of inserted) {
    const source = sources.find(({ topic }) => topic === record.topic)
    if (source === undefined) continue
    const { timestamp } = await sourceReader(source).read({ ...record, headers: [] } as never)
    input.push({ record, timestamp })
  }
  return input.sort((a, b) => a.timestamp - b.timestamp).map(({ record }) => record)
}

/** The rows of a query's sink, with the given columns written as on the page. */
async function resultOf(
  engine: TestEngine,
  query: PersistentQuery,
  inserted: readonly RecordToProduce[],
  names: readonly string[],
): Promise<string[][]> {
  const { topology } = compilePersistentQuery(query, engine.runtime)
  using driver = new TopologyTestDriver(topology, { initialWallClockTime: engine.runtime.now() })
  for (const record of await inputOf(query.sources, inserted)) {
    await driver.input(record.topic, rawSerdes).pipe(record)
  }
  const sink = query.sink as Source
  const columns = [...systemColumns, ...sink.columns]
  const records = await driver.output(sink.topic, sourceSerdes(sink, undefined) as never).read()
  const latest = new Map(
    records.map((record) => [JSON.stringify(record.key, bigintAsText), record]),
  )
  return (sink.kind === 'TABLE' ? [...latest.values()] : records)
    .filter(({ value }) => value !== null)
    .map((record) => {
      const row = rowBuilder(sink)(record as KeyedRecord, {})
      return names.map((name) => {
        const index = columns.findIndex((column) => column.name === name)
        const value = row[index] ?? null
        const type = columns[index]!.type
        if (value === null) return 'NULL'
        return formatValue(value, type).replace(/T(\d\d:\d\d):00\.000$/, ' $1')
      })
    })
}

const bigintAsText = (_key: string, value: unknown) =>
  typeof value === 'bigint' ? String(value) : value

it('the examples of the language reference are valid, and have the results shown', async () => {
  const engine = new TestEngine()
  Object.assign(engine.runtime, {
    properties: {},
    now: () => Date.parse('2024-02-01T00:00:00Z'),
    describeTopic: async () => ({ partitions: 4, replicas: 1 }),
  })
  const inserted: RecordToProduce[] = []
  let comparedResults = 0
  for (const [, script = '', table] of examples) {
    const plan = await engine.execute(script)
    for (const statement of parseScript(script)) {
      if (statement.kind !== 'insertValues') continue
      inserted.push(...(await insertedRecords(statement, engine.catalog, engine.runtime)))
    }
    if (table === undefined) continue
    const [names = [], , ...rows] = table.trimEnd().split('\n').map(cellsOf)
    const query = engine.catalog.queries.get(plan?.queryId ?? '') as PersistentQuery
    const result = await resultOf(engine, query, inserted, names)
    expect.soft(result.sort(), script).toEqual(rows.sort())
    comparedResults++
  }
  expect(comparedResults).toBeGreaterThan(10)
  expect(engine.log).toEqual([])
})
