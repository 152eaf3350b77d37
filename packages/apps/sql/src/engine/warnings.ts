/** Warns of a valid statement that interacts with other queries in a way that is easy to miss. */

import type { Catalog, PersistentQuery } from '../catalog/catalog.ts'
import { tableWritersOf } from '../catalog/lineage.ts'
import type { Source } from '../catalog/source.ts'
import { startPositionOf } from '../start-position.ts'
import type { Environment, StatementPlan } from './plan.ts'

export function withWarnings(
  plan: StatementPlan,
  catalog: Catalog,
  { properties }: Environment,
): StatementPlan {
  const { sources = [], queries = [] } = plan.command ?? {}
  const readsBacklog = plan.start || startPositionOf('persistent', properties) === 'earliest'
  const warnings = [
    ...sources.flatMap(([, source]) => (source ? lagWarnings(source, catalog) : [])),
    ...queries.flatMap(([id, query]) =>
      query && readsBacklog && !catalog.queries.has(id) ? backlogWarnings(query, catalog) : [],
    ),
  ]
  return warnings.length > 0 ? { ...plan, warnings: [...(plan.warnings ?? []), ...warnings] } : plan
}

/** A query stores the definitions of its sources, so a changed watermark does not affect it. */
function lagWarnings({ name, watermarkLagMs }: Source, { sources, queries }: Catalog): string[] {
  if (sources.get(name)?.watermarkLagMs === watermarkLagMs) return []
  const isOutdated = (copy: Source) => copy.name === name && copy.watermarkLagMs !== watermarkLagMs
  const ids = [...queries.values()].flatMap((it) => (it.sources.some(isOutdated) ? it.id : []))
  if (ids.length === 0) return []
  return [
    `The former watermark of ${name} still applies to ${ids.join(', ')}. Replace each query, with START_FROM if it has a window, a join of streams or OVER.`,
  ]
}

function backlogWarnings({ versionedTopics }: PersistentQuery, catalog: Catalog): string[] {
  return [...tableWritersOf(catalog, versionedTopics)]
    .filter(({ ordering }) => ordering === undefined)
    .map(
      ({ sink }) =>
        `${sink?.name} may lack its earlier versions, so the rows of the backlog that need one are late. Create it WITH (ORDERED = TRUE), or join it FOR SYSTEM_TIME AS OF PROCTIME().`,
    )
}
