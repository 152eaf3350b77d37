import { silentLogger } from '@naru/base'
import { expect, test } from 'vitest'
import { TableStatuses } from './table-statuses.ts'

const open = () => new TableStatuses(silentLogger, (text) => text.replaceAll('secret', '[hidden]'))

test('a task without tables has the status that Kafka Connect reports', () => {
  const statuses = open()
  statuses.report('a', { state: 'LOADING' })
  statuses.report('a', undefined)
  expect(statuses.summary).toEqual({})
})

test('a bounded status counts every table, and lists those that are set aside first', () => {
  const statuses = open()
  for (let at = 0; at < 10_000; at++) statuses.report(`a${at}`, { state: 'FOLLOWING' })
  statuses.report('y', { state: 'LOADING' })
  statuses.report('z', {
    state: 'SET_ASIDE',
    reason: 'secret',
    remedy: 'x'.repeat(1e6),
    key: 'id=1',
  })
  const { tables, table_counts } = statuses.summary
  expect(table_counts).toEqual({ SET_ASIDE: 1, WAITING: 0, LOADING: 1, FOLLOWING: 10_000 })
  expect(tables?.slice(0, 2)).toMatchObject([
    { table: 'z', reason: '[hidden]', key: 'id=1' },
    { table: 'y' },
  ])
  expect(JSON.stringify(tables).length).toBeLessThan(70_000)
})
