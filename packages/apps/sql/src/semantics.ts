/** Which meaning a statement has. See docs/internals/decisions/0018-one-meaning-for-sql.md. */

export const semanticsKey = 'naru.query.semantics'
export const allSemantics = ['standard', 'ksqldb'] as const

/**
 * `ksqldb` selects ksqlDB's deviations from standard SQL, which docs/reference/SQL.md lists under
 * "Semantics". Both modes have the same grammar, and syntax never selects the mode.
 */
export type Semantics = (typeof allSemantics)[number]

/** @param properties Those of a session, or those that a persistent query was created with. */
export function semanticsOf(properties: Readonly<Record<string, unknown>>): Semantics {
  return String(properties[semanticsKey]).toLowerCase() === 'ksqldb' ? 'ksqldb' : 'standard'
}
