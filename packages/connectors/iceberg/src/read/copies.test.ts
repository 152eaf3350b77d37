import { silentLogger } from '@naru/base'
import type { SinkRecord } from '@naru/connect-api'
import { configure } from '@naru/connect-api/testing'
import { type DataSchema, Decimal, type Value } from '@naru/data'
import { expect, it } from 'vitest'
import { icebergSink } from '../iceberg-sink.ts'
import { Harness } from '../testing/harness.ts'
import { icebergCopies } from './copies.ts'

type Columns = Record<string, readonly [schema: DataSchema, value: Value, other: Value]>

const micros = { type: 'int64', name: 'io.debezium.time.MicroTimestamp' } as const
const key: Columns = {
  tenant: [{ type: 'decimal', scale: 2, precision: 9 }, new Decimal('1.5'), new Decimal(2)],
  at: [micros, 1_500_000n, 0n],
  bytes: [{ type: 'bytes' }, Buffer.of(255), Buffer.of()],
}
const values: Columns = {
  'a text': [{ type: 'string' }, 'a', 'a '],
  empty: [{ type: 'string' }, '', null],
  float: [{ type: 'float32' }, 0.1, 0.10000001],
  time: [micros, 1n, 2n],
  list: [{ type: 'array', items: { type: 'int32', optional: true } }, [1, null], [1]],
  point: [
    { type: 'struct', fields: [{ name: 'x', schema: { type: 'float64' } }] },
    { x: 1 },
    { x: 2 },
  ],
}

/** Has the other value in the column `changed`. */
function recordOf(columns: Columns, changed?: string): SinkRecord {
  const struct = (of: Columns, optional: boolean) => {
    const entries = Object.entries(of)
    const fields = entries.map(([name, [schema]]) => ({ name, schema: { ...schema, optional } }))
    const value = Object.fromEntries(
      entries.map(([name, it]) => [name, it[name === changed ? 2 : 1]]),
    )
    return { schema: { type: 'struct', fields } as const, value }
  }
  const position = { topic: 'events', originalTopic: 'events', partition: 0, offset: 0n }
  return { ...position, key: struct(key, false), value: struct({ ...key, ...columns }, true) }
}

async function setUp(raw = { 'iceberg.tables.upsert-mode-enabled': 'true' }) {
  const harness = new Harness(raw)
  const base = { 'iceberg.catalog.uri': 'http://catalog', 'iceberg.tables': 'db.t' }
  const copies = icebergCopies({
    ...harness,
    config: configure(icebergSink, { ...base, ...raw }),
    connectorName: 'sink',
    logger: silentLogger,
    signal: new AbortController().signal,
  })
  const write = async (...records: SinkRecord[]) => {
    for (const { key, value } of records) harness.send({ key, value })
    await harness.write([])
  }
  return { copies, write }
}

it('reads the live rows in the form of their records, and tells all values apart', async () => {
  const { copies, write } = await setUp()
  const record = recordOf(values)
  await write(recordOf(values, 'time'), recordOf(values, 'tenant'))
  await write(record, { ...recordOf(values, 'tenant'), value: { schema: null, value: null } })
  const copy = await copies.open(record)
  const rows = (await Array.fromAsync(copy.scan())).flat()
  expect(rows).toEqual([copy.rowOf(record)])
  expect(rows[0]?.key).toEqual(['1.5', '1970-01-01 00:00:01.5', 'ff'])
  for (const name of Object.keys(values)) {
    const other = copy.rowOf(recordOf(values, name))
    expect(
      copy.valueFields.filter((_, at) => other?.values?.[at] !== rows[0]?.values?.[at]),
    ).toEqual([name])
  }
})

it('has no rows before the table exists, and no value for a missing column', async () => {
  const { copies, write } = await setUp()
  const early = await copies.open(recordOf(values))
  expect(await Array.fromAsync(early.scan())).toEqual([])
  await write(recordOf({ own: [{ type: 'int32' }, 1, 2] }))
  await expect(Array.fromAsync(early.scan())).rejects.toThrow('was altered')
  const copy = await copies.open(recordOf(values))
  const [row] = (await Array.fromAsync(copy.scan())).flat()
  expect(row?.values).toEqual(Object.keys(values).map(() => false))
  expect(copy.otherColumns).toEqual(['own'])
  expect(copy.missingColumns).toEqual(Object.keys(values))
})

it('rejects a sink that only appends', async () => {
  const { copies } = await setUp({ 'iceberg.tables.upsert-mode-enabled': 'false' })
  expect(() => copies.tableOf(recordOf(values))).toThrow('upsert-mode-enabled')
})

it('tells apart the values that their column cannot hold', async () => {
  const { copies, write } = await setUp()
  await write(recordOf({ n: [{ type: 'int32' }, 1, 2] }))
  const texts: Columns = { n: [{ type: 'string' }, 'a', 'b'] }
  const copy = await copies.open(recordOf(texts))
  expect(copy.rowOf(recordOf(texts))).not.toEqual(copy.rowOf(recordOf(texts, 'n')))
})
