import type { Producer } from '@naru/client'
import { findSource } from '../../catalog/catalog.ts'
import type { StatementOf } from '../../parser/ast.ts'
import type { Backend } from '../backend.ts'
import { authorize } from '../permissions.ts'
import type { Session } from '../session.ts'
import { requireTopic } from '../source-topic.ts'
import { runStatementJob } from './planning.ts'

/** One producer for each caller's client. Closing the client also closes the producer. */
const producers = new WeakMap<object, Producer>()

export async function insertValues(
  backend: Backend,
  statement: StatementOf<'insertValues'>,
  session: Session,
): Promise<undefined> {
  const { caller } = session
  const { catalog } = backend.log
  const target = findSource(catalog, statement.target)
  await authorize(caller, { WRITE: [target.topic] })
  await requireTopic(backend, target)
  const records = await runStatementJob(backend, 'evaluateValues', statement, catalog, session)
  const producer = producers.get(caller.client) ?? caller.client.producer()
  producers.set(caller.client, producer)
  await producer.sendAll(
    records.map(({ topic, key, value, timestamp }) => ({
      topic,
      key: key && Buffer.from(key),
      value: value && Buffer.from(value),
      timestamp: BigInt(timestamp),
    })),
  )
}
