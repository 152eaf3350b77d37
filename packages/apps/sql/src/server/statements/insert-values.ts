import type { Producer } from '@naru/client'
import { findSource } from '../../catalog/catalog.ts'
import { insertedRecord } from '../../engine/insert-values.ts'
import type { StatementOf } from '../../parser/ast.ts'
import type { Backend } from '../backend.ts'
import { authorize } from '../permissions.ts'
import type { Session } from '../session.ts'
import { requireTopic } from '../source-topic.ts'

/** A client closes its producers. */
const producers = new WeakMap<object, Producer>()

export async function insertValues(
  backend: Backend,
  statement: StatementOf<'insertValues'>,
  { caller, properties }: Session,
): Promise<undefined> {
  const { catalog } = backend.log
  const target = findSource(catalog, statement.target)
  await authorize(caller, { WRITE: [target.topic] })
  await requireTopic(backend, target)
  const record = await insertedRecord(statement, catalog, backend.runtime('', properties))
  const producer = producers.get(caller.client) ?? caller.client.producer()
  producers.set(caller.client, producer)
  await producer.send({ ...record, timestamp: BigInt(record.timestamp) })
}
