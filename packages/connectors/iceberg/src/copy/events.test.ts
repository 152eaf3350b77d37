import { tableVersionHeader } from '@naru/relational'
import { expect, it } from 'vitest'
import { eventOf } from './events.ts'

it('takes the placeholder for data in a versioned record that does not list it', () => {
  const row = { schema: null, value: { id: 1, a: '__debezium_unavailable_value' } }
  const record = { topic: 't', originalTopic: 't', partition: 0, offset: 0n, key: row, value: row }
  const options = { cdcField: '', idColumns: ['id'], identifiers: [] }
  const never = { cleared: 0, rewritten: 0, reloaded: 0, replaced: 0, loaded: 0 }
  const headers = [tableVersionHeader({ server: 'p', table: 's.t', version: 1, ...never })]
  expect(eventOf(record, options)).toMatchObject({ unavailable: ['a'] })
  expect(eventOf({ ...record, headers }, options)).toMatchObject({ unavailable: [] })

  headers.push({ key: '__naru.unavailable', schema: null, value: '["b"]' })
  const unknownIn = (after: typeof row.value & { b?: null }) => {
    const value = { schema: null, value: { op: 'u', source: {}, after } }
    return eventOf({ ...record, headers, value }, options)
  }
  expect(unknownIn({ ...row.value, b: null })).toMatchObject({ unavailable: ['b'] })
  // A transform has renamed b.
  expect(unknownIn(row.value)).toMatchObject({ unavailable: ['a'] })
})
