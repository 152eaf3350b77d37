import type { Span } from './opentelemetry.ts'
import type { TracedRecord, Tracer } from './tracer.ts'

export interface SendOptions<T> {
  /** Whether the call takes several records. */
  readonly isBatch: boolean
  /** Default: every topic. */
  readonly isTraced?: ((topic: string) => boolean) | undefined
  /** Where the record was stored, for a call that takes one. */
  readonly positionOf?: (result: T) => Pick<TracedRecord, 'partition' | 'offset'>
}

/**
 * Calls `send` at once, with copies of `records` that carry the context of their `send` span. The
 * records of a topic share one span, except that a record of another trace gets its own span in
 * that trace. The spans end with the call, and fail if it does.
 */
export async function traceSend<R extends TracedRecord, T>(
  tracer: Tracer,
  records: readonly R[],
  send: (records: R[]) => Promise<T>,
  { isBatch, isTraced, positionOf }: SendOptions<T>,
): Promise<T> {
  const { active } = tracer.contexts
  const planned = records.map((record) => ({
    record,
    parent:
      isTraced?.(record.topic) === false ? undefined : tracer.parentOf(record.headers, active),
    span: undefined as Span | undefined,
  }))
  const groups = Map.groupBy(
    planned.filter(({ parent }) => parent !== undefined),
    ({ record, parent }) => (parent === active ? record.topic : parent),
  )
  const spans = [...groups.values()].map((members) => {
    const { record, parent = active } = members[0] as (typeof members)[number]
    const isShared = isBatch && parent === active
    const isOnePartition = members.every((member) => member.record.partition === record.partition)
    const span = tracer.startSpan('send', record.topic, parent, {
      kind: 'PRODUCER',
      attributes: {
        'messaging.operation.type': 'send',
        'messaging.batch.message_count': isShared ? members.length : undefined,
        ...tracer.attributesOf(
          isShared ? { partition: isOnePartition ? record.partition : undefined } : record,
        ),
      },
      links: parent === active ? [] : [active],
    })
    for (const member of members) member.span = span
    return span
  })
  try {
    const result = await send(
      planned.map(({ record, span }) =>
        span ? { ...record, headers: span.inject(record.headers) } : record,
      ),
    )
    const position = positionOf && tracer.attributesOf(positionOf(result))
    for (const span of spans) span.end(position)
    return result
  } catch (error) {
    for (const span of spans) {
      span.fail(error)
      span.end()
    }
    throw error
  }
}
