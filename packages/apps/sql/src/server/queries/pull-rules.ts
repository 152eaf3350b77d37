import type { Source } from '../../catalog/source.ts'
import { SqlError } from '../../errors.ts'
import type { Query } from '../../parser/ast.ts'
import { allQueries, nodesOf } from '../../parser/queries.ts'
import type { QueryProperties } from '../config.ts'

export function checkPull(query: Query, source: Source, properties: QueryProperties): void {
  rejectPositions(query)
  if (source.kind === 'TABLE' || properties['ksql.query.pull.stream.enabled']) return
  const message = `${source.name} is a stream, but ksql.query.pull.stream.enabled is false`
  throw new SqlError('INVALID_QUERY', message, { at: query.from.at, hint: 'Add EMIT CHANGES.' })
}

/**
 * A table's store does not keep the partition and offset of its rows, so a pull query cannot select
 * them. ksqlDB applies the same rule to streams.
 */
function rejectPositions(query: Query): void {
  for (const node of allQueries(query).flatMap(nodesOf)) {
    if (node.kind !== 'column' || !['ROWPARTITION', 'ROWOFFSET'].includes(node.name)) continue
    const details = { at: node.at, hint: 'Add EMIT CHANGES.' }
    throw new SqlError('INVALID_QUERY', `A pull query cannot use ${node.name}`, details)
  }
}
