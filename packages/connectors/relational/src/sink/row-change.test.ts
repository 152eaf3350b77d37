import type { SinkRecord } from '@naru/connect-api'
import { parseConfig } from '@naru/connect-api/internal'
import { expect, it } from 'vitest'
import { rereadHeader } from '../capture/reread.ts'
import { rowChange } from './row-change.ts'
import { sinkKeys } from './sink-config.ts'

it.each([
  [{}, ['new']],
  [{ 'insert.mode': 'upsert', 'pk.mode': 'kafka' }, ['new']],
  [{ 'truncate.enabled': 'true' }, ['new']],
  [{ 'insert.mode': 'upsert' }, ['repeat', 'new']],
])('of the rows that are sent again, a sink with %j writes %j', (raw, expected) => {
  const { config } = parseConfig(sinkKeys, { 'connection.url': 'url', ...raw })
  const row = { schema: null, value: { id: 1 } }
  const position = { topic: 't', originalTopic: 't', partition: 0, offset: 0n }
  const written = (['repeat', 'new'] as const).filter((reread) => {
    const record: SinkRecord = {
      ...position,
      key: row,
      value: row,
      headers: [rereadHeader(reread)],
    }
    return typeof rowChange(record, config) !== 'string'
  })
  expect(written).toEqual(expected)
})
