import type { ConnectRecord } from '@naru/connect-api'
import { isStruct } from '@naru/data'
import { changeEventOf, zeroOf } from './envelope.ts'
import { unavailableHeader } from './unavailable.ts'

/**
 * Reduces the `before` of a delete event to its key, and lists the other fields as unknown. A
 * reload has no event for a deleted row, so consumers would keep a row whose delete was omitted.
 * Returns undefined for any other record, and for a delete without a key.
 */
export function asKeyDelete(record: ConnectRecord): ConnectRecord | undefined {
  const [event, key, { schema }] = [changeEventOf(record), record.key.value, record.value]
  if (event?.op !== 'd' || !isStruct(key) || schema?.type !== 'struct') return undefined
  const row = schema.fields.find(({ name }) => name === 'before')?.schema
  if (row?.type !== 'struct') return undefined
  const others = row.fields.filter(({ name }) => !Object.hasOwn(key, name))
  const blanks = Object.fromEntries(others.map((field) => [field.name, zeroOf(field.schema)]))
  const header = unavailableHeader(Object.keys(blanks))
  return {
    ...record,
    value: { schema, value: { ...event, before: { ...event.before, ...blanks } } },
    headers: [...(record.headers ?? []).filter((it) => it.key !== header.key), header],
  }
}
