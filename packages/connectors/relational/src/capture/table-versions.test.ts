import type { ConnectRecord, SourcePosition } from '@naru/connect-api'
import { parseConfig } from '@naru/connect-api/internal'
import { jsonConverter } from '@naru/data'
import { expect, it } from 'vitest'
import { Reload } from '../incremental/reload.ts'
import { type CaptureContext, captureKeys } from './capture-config.ts'
import { CapturedTable, type Column } from './captured-table.ts'
import { enumType, primitiveTypes } from './column-types.ts'
import type { TableChange } from './table-state.ts'
import { TableVersions } from './table-versions.ts'

const id = { name: 'id', type: primitiveTypes.int32, optional: false }
const n = { name: 'n', type: primitiveTypes.int32, optional: true }

async function start(raw: Record<string, string> = {}, stored?: SourcePosition, more = {}) {
  const context = {
    config: parseConfig(captureKeys, { 'topic.prefix': 'p', ...raw }).config,
    clock: { now: () => 0 },
    logger: { info() {}, warn() {} },
    offset: async () => stored,
    ...more,
  } as unknown as CaptureContext
  const versions = new TableVersions(context)
  await versions.load('s.t')
  const adopt = (...columns: Column<string>[]) => {
    const sourceSchema = { type: 'struct', fields: [] } as const
    const table = new CapturedTable(context, {
      name: 's.t',
      columns,
      primaryKey: ['id'],
      sourceSchema,
    })
    versions.adopt(table)
    return table
  }
  return { context, versions, adopt }
}

it.each<[TableChange[], string]>([
  [[{ rewritten: ['n'] }], 'repeat'],
  [[{ rows: 'incomplete' }], 'repeat'],
  [[{ rewritten: ['id'] }], 'repeat'],
  [[{ rows: 'removed' }, { rewritten: ['n'] }], 'repeat'],
  [[{ rows: 'requested' }], 'repeat'],
  [[{ rows: 'added' }], 'new'],
  [[{ rows: 'added', addedParts: ['8'] }], 'repeat'],
  [[{ rows: 'added', addedParts: ['7'] }, { rows: 'removed' }], 'new'],
  [[{ rows: 'replaced' }, { rows: 'removed' }], 'new'],
])('the reload after %j is marked as %s', async (changes, value) => {
  const { context, versions, adopt } = await start()
  adopt(id, n)
  for (const change of changes) versions.update('s.t', change)
  const record = new Reload(context, versions, versions.due!).mark({} as ConnectRecord, '7')
  expect(record.headers).toMatchObject([{ key: '__naru.reread', value }])
})

it('reads no row of a table that has a snapshot query', async () => {
  const key = 'snapshot.select.statement.overrides'
  const { versions, adopt } = await start({ [key]: 's.t', [`${key}.s.t`]: 'SELECT id FROM s.t' })
  const { shape } = adopt(id)
  adopt(id, n)
  expect(versions.stateOf('s.t')).toMatchObject({ rewritten: 2, reloaded: 0, due: undefined })
  versions.update('s.t', { shape })
  expect(versions.stateOf('s.t')).toMatchObject({ version: 3, due: undefined })
})

function keyBytesOf(table: CapturedTable<string>, value: string | null = '1') {
  const records: ConnectRecord[] = []
  table.read(records, [value], {})
  return String(jsonConverter().serialize('t', records[0]!.key))
}

it.each<[string, Column<string>, Column<string>]>([
  ['a new default', id, { ...id, default: 5 }],
  ['a dropped default', { ...id, default: 5 }, id],
  ['a dropped constraint', id, { ...id, optional: true }],
  ['an enum label', { ...id, type: enumType(['1']) }, { ...id, type: enumType(['1', '2']) }],
])('a key keeps its bytes and its version after %s and a restart', async (_, before, after) => {
  const first = await start()
  const bytes = keyBytesOf(first.adopt(before))
  const stored = first.versions.takeOffsets()[0]?.offset as SourcePosition
  for (const { versions, adopt } of [first, await start({}, stored)]) {
    expect(keyBytesOf(adopt(after))).toBe(bytes)
    expect(versions.takeOffsets()).toEqual([])
  }
  expect(keyBytesOf((await start()).adopt(after))).not.toBe(bytes)
})

it('a null in one key leaves the bytes of the others', async () => {
  const table = (await start()).adopt({ ...id, optional: true, default: 5 })
  const bytes = keyBytesOf(table)
  expect(keyBytesOf(table, null)).not.toContain('default')
  expect(keyBytesOf(table)).toBe(bytes)
})

it('withholds a table whose masked column was renamed while the task did not run', async () => {
  const raw = { 'field.name.adjustment.mode': 'avro' }
  const fieldVisibility = (topic: string, field: string) =>
    topic === 'p.s.t' && field === 'tax_id' ? 'hidden' : undefined
  const first = await start(raw, undefined, { fieldVisibility })
  expect(first.adopt(id, n, { ...n, name: 'tax id' }).isWithheld).toBe(false)
  const stored = first.versions.takeOffsets()[0]?.offset as SourcePosition
  const isWithheld = async (...names: string[]) => {
    const { versions, adopt } = await start(raw, stored, { fieldVisibility })
    versions.onMissingRows = () => true
    return adopt(id, ...names.map((name) => ({ ...n, name }))).isWithheld
  }
  expect(await isWithheld('n', 'other')).toBe(true)
  expect(await isWithheld('other', 'tax id')).toBe(false)
})
