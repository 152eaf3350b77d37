import type { Serde } from '@naru/client'
import { KStream } from './fluent.ts'
import { flow, type Operator } from './graph-builder.ts'
import { apply } from './stateless.ts'
import { orderCheck } from './version-order.ts'

/**
 * Passes all records on, and reports as late each one whose timestamp is before that of an earlier
 * record of its key. Place it before an operator that needs this order to compute what its table
 * was at each point in time. The check runs only if a join looks that table up by event time. See
 * version-order.ts.
 */
export function checkedOrder<K, V>(
  stream: KStream<K, V>,
  name: string,
  keySerde: Serde<NonNullable<K>>,
): KStream<K, V> {
  const open = orderCheck(stream[flow].graph, name, keySerde as Serde<unknown>)
  const operator: Operator = (context) => {
    const check = open(context)
    return {
      process(record) {
        check(record)
        context.emit(record)
      },
    }
  }
  return new KStream(apply(stream[flow], { kind: name, changes: 'nothing', operator }, { name }))
}
