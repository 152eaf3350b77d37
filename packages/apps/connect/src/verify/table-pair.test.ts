import type { SinkTable, SourceTable } from '@naru/connect-api'
import { expect, it } from 'vitest'
import type { Route } from './routing.ts'
import { ConnectedTables, type Transport } from './table-pair.ts'

it('lists each column of either table that it does not compare', () => {
  const source = { omittedColumns: ['secret', 'shape'] } as unknown as SourceTable
  const route = { samples: [{}, {}] } as unknown as Route
  const copy = {
    keyFields: ['id'],
    valueFields: ['n'],
    otherColumns: ['secret', 'note'],
    rowOf: () => ({ key: ['1'], values: ['2'] }),
  } as unknown as SinkTable
  const { ignoredColumns } = new ConnectedTables(source, route, copy, {} as Transport)
  expect(ignoredColumns).toEqual(['secret', 'shape', 'note'])
})
