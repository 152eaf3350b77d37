import { ParquetFile } from '@naru/storage-sink/containers'
import { expect, it } from 'vitest'
import type { Table } from '../commit/table.ts'
import { parquetSchemaOf } from '../spec/parquet.ts'
import type { Row } from '../spec/partitioning.ts'
import type { Field, StructType, Type } from '../spec/schema.ts'
import type { LiveFile } from './live-files.ts'
import { type ReadOptions, readRows } from './parquet-reader.ts'

const field = (id: number, name: string, type: Type): Field => ({ id, name, type, required: false })
const struct = (...fields: Field[]): StructType => ({ type: 'struct', fields })
const list = (id: number, element: Type): Type => ({
  type: 'list',
  'element-id': id,
  'element-required': false,
  element,
})

/** One row group. */
function encode(schema: StructType, rows: readonly Row[]): Buffer {
  const file = new ParquetFile(parquetSchemaOf(schema), 'none')
  return Buffer.concat([file.writeRowGroup(rows), file.finish()])
}

function read(bytes: Buffer, schema: StructType, options?: ReadOptions) {
  const fetched = { bytes: 0 }
  const table = {
    metadata: { 'partition-specs': [] },
    async read(_: string, [start, end] = [0, bytes.length]) {
      fetched.bytes += end - start
      return bytes.subarray(start, end)
    },
    async pause() {},
  } as unknown as Table
  const file = { file_format: 'PARQUET', file_size_in_bytes: BigInt(bytes.length), partition: [] }
  return { fetched, batches: readRows(table, file as unknown as LiveFile, schema, options) }
}

const rowsOf = async (bytes: Buffer, schema: StructType) =>
  (await Array.fromAsync(read(bytes, schema).batches)).flatMap(({ rows }) => rows)

const large = struct(field(1, 'text', 'string'), field(2, 'tags', list(3, 'string')))
const largeRows = Array.from({ length: 4000 }, (_, at) => {
  const text = String(at).padEnd(3000)
  return { text: at % 7 === 0 ? null : text, tags: [null, [], [text, null, text + text]][at % 3] }
})
const largeFile = encode(large, largeRows)

it('fetches only about a page of each column ahead of the rows that it yields', async () => {
  const { fetched, batches } = read(largeFile, large)
  let [count, mostBytes] = [0, 0]
  for await (const { start, rows } of batches) {
    expect({ start, rows }).toEqual({
      start: count,
      rows: largeRows.slice(count, count + rows.length),
    })
    count += rows.length
    mostBytes = Math.max(mostBytes, fetched.bytes - (largeFile.length * count) / largeRows.length)
  }
  expect(count).toBe(largeRows.length)
  expect(mostBytes).toBeLessThan(largeFile.length / 3)
})

it('skips the batches that are not needed, and does not fetch their flat pages', async () => {
  const isNeeded = (start: number, end: number) =>
    [1500, 3002].some((it) => start <= it && it < end)
  const all = await Array.fromAsync(read(largeFile, large).batches)
  expect(await Array.fromAsync(read(largeFile, large, { isNeeded }).batches)).toEqual(
    all.filter(({ start, rows }) => isNeeded(start, start + rows.length)),
  )
  const { fetched, batches } = read(largeFile, large, { isNeeded, columnIds: [1] })
  expect(await Array.fromAsync(batches)).toHaveLength(2)
  expect(fetched.bytes).toBeLessThan(largeFile.length / 5)
})

it('finds columns by id, whatever their names in the file', async () => {
  const inner = struct(field(3, 'aaaaaaaaa', 'int'), field(4, 'bbbbbbbbb', 'int'))
  const schema = struct(field(1, 'aaaaaaaaa', 'int'), field(2, 'bbbbbbbbb', inner))
  const rows = [{ aaaaaaaaa: 1, bbbbbbbbb: { aaaaaaaaa: 2, bbbbbbbbb: 3 } }]
  const renamed = encode(schema, rows)
    .toString('latin1')
    .replace(/a{9}|b{9}/g, '__proto__')
  expect(await rowsOf(Buffer.from(renamed, 'latin1'), schema)).toEqual(rows)
})

it('tells a null struct from one whose members are all newer than the file', async () => {
  const schemaOf = (member: Field) => struct(field(1, 'items', list(2, struct(member))))
  const rows = [{ items: [{ old: [1, 2] }, null, { old: null }] }, { items: [] }, { items: null }]
  const bytes = encode(schemaOf(field(3, 'old', list(4, 'int'))), rows)
  expect(await rowsOf(bytes, schemaOf(field(5, 'added', 'int')))).toEqual([
    { items: [{ added: null }, null, { added: null }] },
    { items: [] },
    { items: null },
  ])
})
