/** What to write in place of syntax from PostgreSQL and Flink that the language lacks. */
import type { IToken } from 'chevrotain'
import { isQuoted } from './tokens.ts'

const lookBehind = 12
const lookAhead = 3

/** A pattern matches the tokens around the error, with `@` before the one that was unexpected. */
const hints: readonly (readonly [RegExp, string])[] = [
  [
    /\bIS (NOT )?@ (TRUE|FALSE)\b|@ IS (NOT )?(TRUE|FALSE)\b/,
    'Use = TRUE or IS DISTINCT FROM TRUE.',
  ],
  [/\bSUBSTRING \( [^()]*@ FROM\b/, 'Write SUBSTRING(text, position, length).'],
  [/\bPOSITION \( [^()]*@ /, 'Write STRPOS(text, substring).'],
  [/\bTRIM \( (BOTH|LEADING|TRAILING) @/, 'Write BTRIM, LTRIM or RTRIM(text, characters).'],
  [
    /\bARRAY_AGG \( [^()]*@ ORDER BY\b/,
    'An aggregate has no ORDER BY. To sort the values, write ARRAY_SORT(ARRAY_AGG(x)).',
  ],
  [/\bTRY_CAST \( .*@ AS\b/, 'Use CAST. By default, a failed CAST is NULL and is logged.'],
  [
    /\b(TUMBLE|HOP|SESSION) \( [^()]*@ /,
    "Write TUMBLE(TABLE source, DESCRIPTOR(time), INTERVAL '1' HOUR), without argument names.",
  ],
  [
    /@ WINDOW (TUMBLING|HOPPING|SESSION)\b/,
    'WINDOW comes after the joins, and before WHERE and GROUP BY.',
  ],
  [/\b(IN|EXISTS) \( @ SELECT\b|@ EXISTS \( SELECT\b/, 'A subquery can only be in FROM or JOIN.'],
  [
    /\bUNNEST \( [^()]*@ ,/,
    'UNNEST takes one argument. To pair two arrays, select EXPLODE of each.',
  ],
  [
    /\b(INTERSECT|EXCEPT) @ |@ (INTERSECT|EXCEPT)\b/,
    'INTERSECT and EXCEPT are not supported. Use a join.',
  ],
  [
    /^CREATE (OR REPLACE )?@ MATERIALIZED VIEW\b/,
    'Use CREATE STREAM or CREATE TABLE ... AS SELECT.',
  ],
  [
    /^CREATE (OR REPLACE )?@ TEMPORARY\b/,
    'Omit TEMPORARY. All streams, tables and views are in the catalog.',
  ],
  [
    /\bWATERMARK FOR \w+ AS \w+ - \d+ @/,
    "A lag has a unit, also for a BIGINT: ts - INTERVAL '5' SECOND.",
  ],
  [
    /\bADD WATERMARK FOR @|\bADD WATERMARK @ FOR\b/,
    'Declare the source again with CREATE OR REPLACE.',
  ],
  [
    /@ METADATA\b/,
    'Every source has ROWTIME, ROWPARTITION and ROWOFFSET. Headers take a HEADERS column.',
  ],
  [/^@ UPDATE\b/, 'INSERT INTO a table replaces the row that has the same key.'],
  [/^@ DELETE FROM\b/, 'To delete a row, write its key without a value to the topic of the table.'],
  [/\bPRIMARY KEY \( @/, 'Put PRIMARY KEY after the type of each key column.'],
  [/\w @ NOT NULL\b/, 'Columns have no NOT NULL constraint. To test a value, write IS NOT NULL.'],
]

export function dialectHint(tokens: readonly IToken[], position: number): string | undefined {
  if (position < 0) return undefined
  const wordOf = (token: IToken) => (isQuoted(token) ? 'X' : token.image.slice(0, 20).toUpperCase())
  const before = tokens.slice(Math.max(0, position - lookBehind), position).map(wordOf)
  const context = [...before, '@', ...tokens.slice(position, position + lookAhead).map(wordOf)]
  return hints.find(([pattern]) => pattern.test(context.join(' ')))?.[1]
}
