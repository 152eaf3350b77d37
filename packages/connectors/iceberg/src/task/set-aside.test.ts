import { ConnectError, type SinkRecord } from '@naru/connect-api'
import { expect, it, vi } from 'vitest'
import { CopyHarness, type Origin } from '../testing/copy-harness.ts'

const columns = { id: { type: 'int32' }, n: { type: 'int32' }, to: { type: 'string' } } as const

/** Partition 0 has the events of `db.a`, and partition 1 those of `db.b`. */
async function start() {
  const harness = new CopyHarness({
    'iceberg.tables': '',
    'iceberg.tables.dynamic-enabled': 'true',
    'iceberg.tables.route-field': 'after.to',
  })
  harness.failures = []
  const emit = (
    table: 'a' | 'b',
    id: number,
    n: number | string = 0,
    origin: Origin = { columns, version: { table } },
  ) => harness.emit(origin, 'c', { id, n, to: `db.${table}` }, table === 'a' ? 0 : 1)
  const task = await harness.start()
  emit('a', 1)
  emit('b', 1)
  await task.poll()
  const ids = async () => [await harness.idsOf('db.a'), await harness.idsOf('db.b')]
  return { harness, task, emit, ids }
}

it('sets aside a copy with an invalid row, and tests later states without storing them', async () => {
  const { harness, task, emit, ids } = await start()
  emit('a', 2)
  for (const n of ['bad', 'worse', 7]) emit('a', 3, n)
  emit('b', 2)
  await task.poll()
  expect(harness.failures).toMatchObject([{ table: 'a', offset: 2n }])
  const accepts = (at: number) =>
    harness.failures?.[0]?.accepts?.(harness.logs[0]?.[at] as SinkRecord)
  expect([await accepts(3), await accepts(4)]).toEqual([false, true])
  await task.poll()
  expect(await ids()).toEqual([
    [1, 2],
    [1, 2],
  ])
})

it('sets aside a copy whose commit is rejected, and later stores all of its records', async () => {
  const { harness, task, emit, ids } = await start()
  for (const table of ['a', 'b'] as const) for (const id of [2, 3]) emit(table, id)
  vi.spyOn(harness.catalog, 'commit').mockRejectedValueOnce(new ConnectError('Forbidden'))
  await task.poll()
  expect(harness.failures).toMatchObject([{ table: 'a', offset: 1n }])
  expect(await ids()).toEqual([[1], [1, 2, 3]])
  await task.poll()
  expect(await ids()).toEqual([
    [1, 2, 3],
    [1, 2, 3],
  ])
})

it('fails at an invalid row without a table version', async () => {
  const { task, emit } = await start()
  emit('a', 2, 'bad', { columns })
  await expect(task.poll()).rejects.toThrow(ConnectError)
})
