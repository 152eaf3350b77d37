/**
 * Debezium's `replica.identity.autoset.values`, and the decisions that follow from it. A table's
 * *replica identity* is the set of columns whose old values PostgreSQL logs for an update or a
 * delete. By default that is the primary key, and with FULL it is the whole row.
 */
import { splitPatterns } from '@naru/patterns'
import { anchored } from '@naru/relational'

export type Identity =
  | { readonly kind: 'DEFAULT' | 'FULL' | 'NOTHING' }
  | { readonly kind: 'INDEX'; readonly index: string }

export interface IdentityRule {
  readonly table: RegExp
  readonly identity: Identity
}

/** @throws Error if an entry is malformed. */
export function parseIdentityRules(value: string): IdentityRule[] {
  return splitPatterns(value).map((entry) => {
    const [, table = '', kind, index] =
      /^(.+?)\s*:\s*(?:(DEFAULT|FULL|NOTHING)|INDEX\s+(\S+))$/i.exec(entry) ?? []
    if (/:\s*(DEFAULT|FULL|INDEX\s+\S+)[;\s]/i.test(table))
      throw new Error(`entries must be separated by commas, got ${entry}`)
    if (index !== undefined) return { table: anchored(table), identity: { kind: 'INDEX', index } }
    const name = kind?.toUpperCase()
    if (name === 'DEFAULT' || name === 'FULL')
      return { table: anchored(table), identity: { kind: name } }
    throw new Error(
      name === 'NOTHING'
        ? `PostgreSQL rejects the updates and deletes of a published table with NOTHING, got ${entry}`
        : `expected TABLE:FULL, TABLE:DEFAULT or TABLE:INDEX NAME, got ${entry}`,
    )
  })
}

/**
 * Returns the identity of the first rule that matches a table. A partition also matches the rules
 * for the tables above it, except those that name an index, which belongs to one table.
 */
export function wantedIdentity(
  rules: readonly IdentityRule[],
  name: string,
  ancestors: readonly string[],
): Identity | undefined {
  return rules.find(
    ({ table, identity }) =>
      table.test(name) || (identity.kind !== 'INDEX' && ancestors.some((it) => table.test(it))),
  )?.identity
}
