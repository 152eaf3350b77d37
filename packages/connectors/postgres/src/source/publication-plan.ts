/**
 * Decides which tables the source adds to or removes from its *publication*, the set of tables
 * whose changes PostgreSQL streams. A table without a replica identity (usually a primary key) must
 * stay out, because PostgreSQL would reject the application's updates and deletes of it.
 */
import type { SourceConfig } from './source-config.ts'
import { type ListedTable, type TableName, tableFilter } from './table-list.ts'

/** Sets of OIDs. */
export interface PublicationState {
  /** The tables that the publication names. A partitioned one stands for all its partitions. */
  readonly members: ReadonlySet<number>
  /** The tables without a replica identity, and the partitioned tables above them. */
  readonly withoutIdentity: ReadonlySet<number>
  /** The partitioned tables whose future partitions inherit a primary key as their identity. */
  readonly keyedParents: ReadonlySet<number>
  readonly isViaRoot: boolean
  /** Whether a source created the publication. If not, only included tables may be removed. */
  readonly isMarked: boolean
}

export interface PublicationPlan {
  readonly removals: readonly ListedTable[]
  /** The tables of a group share a topic, and are added together. */
  readonly additions: readonly (readonly ListedTable[])[]
}

/**
 * The partitions that share a topic are published all or not at all. If the source sent the table
 * again with only some of them, sinks would delete the rows of the others. A table with an identity
 * is not removed merely because the filters omit it, since another connector may use the
 * publication.
 */
export function planPublication(
  config: SourceConfig,
  tables: readonly ListedTable[],
  { members, withoutIdentity, keyedParents, isViaRoot, isMarked }: PublicationState,
): PublicationPlan {
  const filter = tableFilter(config)
  const included = new Map(tables.map((table) => [table.oid, filter(table, table.ancestors)]))
  const topicOf = ({ oid, ancestors }: ListedTable) => {
    const root = isViaRoot ? ancestors.findLast((it) => included.get(it.oid)) : undefined
    return (root ?? included.get(oid))?.oid ?? oid
  }
  const isSafe = (table: ListedTable) => !withoutIdentity.has(topicOf(table))
  const isWanted = (table: ListedTable) =>
    included.get(table.oid) && (!table.isPartitioned || isViaRoot || keyedParents.has(table.oid))
  const published = tables.filter((it) => isSafe(it) && (members.has(it.oid) || isWanted(it)))
  const oids = new Set(published.map(({ oid }) => oid))
  const isPublished = ({ oid }: TableName) => oids.has(oid)
  const added = published.filter((it) => !members.has(it.oid) && !it.ancestors.some(isPublished))
  return {
    removals: tables.filter(
      (table) => members.has(table.oid) && !isSafe(table) && (isMarked || included.get(table.oid)),
    ),
    additions: [...Map.groupBy(added, topicOf).values()],
  }
}
