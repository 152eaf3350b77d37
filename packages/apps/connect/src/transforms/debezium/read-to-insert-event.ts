import { transformation } from '../plugin.ts'
import { requireStruct, valueAt } from '../structs.ts'
import { isEnvelope } from './envelope.ts'

export const readToInsertEvent = transformation(
  'io.debezium.connector.mysql.transforms.ReadToInsertEvent',
  {},
  () => (record) => {
    const { schema, value } = record.value
    if (!isEnvelope(record.value) || valueAt(value, ['op']) !== 'r') return record
    return { ...record, value: { schema, value: { ...requireStruct(value), op: 'c' } } }
  },
)
