import { expect, it } from 'vitest'
import { type Entity, printEntity } from './entities.ts'
import { rejection } from './server-connection.ts'

const integers = { type: 'ARRAY', memberSchema: { type: 'INTEGER' } }
const overload = { arguments: [{ type: 'STRING', isVariadic: true }], returnType: 'STRING' }
const failed = {
  id: 'Q',
  state: 'ERROR',
  statementText: 'A\n B',
  watermark: 1000,
  heldBackBy: { source: 'S', partition: 1, reason: 'no newer rows' },
  lateRecords: 2,
  skippedRecords: 3,
  queryErrors: [{ errorMessage: 'No' }],
}

it.each([
  ['type_list', { types: { IDS: integers } }, ['IDS', 'ARRAY<INTEGER>']],
  ['properties', { properties: [{ name: 'a', value: '1' }], defaultProperties: [] }, ['a', '1']],
  ['kafka_topics', { topics: [{ name: 'orders', replicaInfo: [3, 3] }] }, ['orders', 2, 3]],
  [
    'query_descriptions',
    { queryDescriptions: [failed] },
    ['Q', 'ERROR', '1970-01-01T00:00:01.000Z', 'S partition 1: no newer rows', 2, 3, 'No', 'A B'],
  ],
  [
    'describe_function',
    { name: 'F', description: 'Joins.', functions: [overload] },
    ['F(STRING...)', 'STRING', 'Joins.'],
  ],
])('prints %s as flat rows', async (type, members, row) => {
  const printed: unknown[] = []
  await printEntity({ '@type': type, ...members } as unknown as Entity, {
    rows: async ({ rows }) => void printed.push(...(await Array.fromAsync(rows)).flat()),
    message: async (text) => void printed.push(text),
  })
  expect(printed).toEqual([row])
})

it('a rejection has only the hint of its SQL error', () => {
  expect(rejection('Column ITME does not exist\nHint: Did you mean ITEM?')).toMatchObject({
    message: 'Column ITME does not exist',
    hint: 'Did you mean ITEM?',
  })
})
