import type { SinkRecord } from '@naru/connect-api'
import { nullData } from '@naru/data'
import { expect, it } from 'vitest'
import { tableVersionHeader } from '../capture/table-version.ts'
import { tableNameOf } from './table-name.ts'

it.each([
  ['sales.orders', `\${source.schema}.copy_\${source.table}`, 'sales.copy_orders'],
  ['sales.orders', `\${source.db}_\${source.table}`, undefined],
  ['sales.eu.orders', `\${source.table}`, undefined],
])('a tombstone of %s fills %s as %s', (table, format, name) => {
  const header = tableVersionHeader({
    server: 'eu.shop',
    table,
    version: 1,
    cleared: 0,
    rewritten: 0,
    reloaded: 0,
    replaced: 0,
    loaded: 0,
  })
  const record = { topic: 't', value: nullData, headers: [header] } as unknown as SinkRecord
  expect(tableNameOf(format, record)).toBe(name)
})

it.each([`\${topic}`, `sales.\${topic}`])('%s cannot name the state table', (format) => {
  const record = { topic: 'Naru.table.versions', value: nullData } as unknown as SinkRecord
  expect(() => tableNameOf(format, record)).toThrow('is reserved')
})
