import type { Serde } from '@naru/client'
import { KStream } from './fluent.ts'
import { flow, type Operator } from './graph-builder.ts'
import { apply } from './stateless.ts'
import { orderCheck } from './version-order.ts'

/**
 * Precedes an operator whose versions are exact only if the records of each key are in order. If
 * its output becomes versions, the other records are reported as late. All are passed on.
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
