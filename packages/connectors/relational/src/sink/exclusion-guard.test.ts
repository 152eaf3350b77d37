import { DataError, type SinkRecord } from '@naru/connect-api'
import { parseConfig } from '@naru/connect-api/internal'
import type { Value } from '@naru/data'
import { expect, it } from 'vitest'
import { noVersions, tableVersionHeader } from '../capture/table-version.ts'
import { ExclusionGuard } from './exclusion-guard.ts'
import { type RowChange, rowChange } from './row-change.ts'
import { sinkKeys } from './sink-config.ts'

type Row = Record<string, Value>

/** Returns a function that resolves with the names of the fields that a sink would write. */
function sinkOf(excluded: string, more: Record<string, string> = {}) {
  const raw = { 'connection.url': 'url', 'insert.mode': 'upsert', 'field.exclude.list': excluded }
  const { config } = parseConfig(sinkKeys, { ...raw, ...more })
  const receivesTopic = async (topic: string) => ['users', 'staff'].includes(topic)
  const guard = ExclusionGuard.of({ config, receivesTopic }) as ExclusionGuard
  return async (row: Row, version?: number) => {
    const record: SinkRecord = {
      topic: 'users',
      originalTopic: 'users',
      partition: 0,
      offset: 0n,
      key: { schema: null, value: { id: 1 } },
      value: { schema: null, value: row },
      headers: version
        ? [tableVersionHeader({ ...noVersions, version, server: 'p', table: 's.users' })]
        : [],
    }
    guard.follow(record)
    const change = rowChange(record, config) as RowChange
    await guard.check(record, change)
    return change.cells.map(({ name }) => name)
  }
}

it.each<[string, Row, string]>([
  ['SSN', { ssn: 'secret' }, 'leave the field ssn of topic users visible'],
  ['users:taxId', { tax_id: 'secret' }, 'leave the field tax_id '],
  ['after.ssn', { ssn: 'secret' }, 'leave the field ssn '],
  ['ssn', { home: { ssn: 'secret' } }, 'leave the field home.ssn '],
  ['user:ssn', { ssn: 'secret' }, 'receives no topic user,'],
  ['id', { id: 1, n: 'secret' }, 'is in the primary key'],
])('the exclusion %s fails at %j', async (excluded, row, message) => {
  const error = await sinkOf(excluded)(row).catch((cause) => cause)
  expect(error.message).toContain(message)
  expect(error).not.toBeInstanceOf(DataError)
  expect(`${error.message} ${error.hint}`).not.toContain('secret')
})

it.each<[string, Record<string, string>, Row, string[]]>([
  ['ssn', {}, { n: 1 }, ['n']],
  ['ssn', {}, { ssn: 1, SSN: 1 }, ['SSN']],
  ['staff:ssn', {}, { ssn: 1 }, ['ssn']],
  ['later:ssn', {}, { n: 1 }, ['n']],
  ['later:ssn', { 'naru.visible.fields': 'users:ssn' }, { ssn: 1 }, ['ssn']],
  ['SSN', { 'naru.visible.fields': 'ssn' }, { ssn: 1 }, ['ssn']],
  ['SSN', { 'fields.whitelist': 'n' }, { ssn: 1, n: 1 }, ['n']],
  ['id', { 'pk.fields': 'id' }, { id: 1, n: 1 }, ['n']],
])('the exclusion %s with %j passes %j', async (excluded, more, row, written) => {
  expect(await sinkOf(excluded, more)(row)).toEqual(written)
})

it('stops at a renamed excluded column until the config names the new one', async () => {
  const rename = async (put: ReturnType<typeof sinkOf>) => {
    await put({ n: 1, ssn: 1 }, 1)
    return put({ n: 1, tax: 1 }, 2)
  }
  await expect(rename(sinkOf('ssn'))).rejects.toThrow('may be in the new column tax')
  expect(await rename(sinkOf('ssn,tax'))).toEqual(['n'])
  expect(await rename(sinkOf('ssn', { 'naru.visible.fields': 'tax' }))).toEqual(['n', 'tax'])
})

it('passes other migrations, also with late records of an earlier version', async () => {
  const put = sinkOf('ssn')
  await put({ n: 1, ssn: 1 }, 1)
  expect(await put({ m: 1, ssn: 1 }, 2)).toEqual(['m'])
  await put({ m: 1 }, 3)
  await put({ n: 1, ssn: 1 }, 1)
  expect(await put({ m: 1, added: 1 }, 4)).toEqual(['m', 'added'])
})
