import type { ErrorCode } from '@naru/sql'

/** Why a run failed: the code of a `SqlError`, or a record that could not be processed. */
export type Reason = ErrorCode | 'PROCESSING'

/**
 * Naru's messages are its own, so the reason for an expected error is recognized by keywords in the
 * case's message. The first match decides. A message without a match accepts no reason.
 */
const keywords: readonly (readonly [RegExp, ...Reason[]])[] = [
  [/syntax error|^$|at least one expression/i, 'SYNTAX'],
  [/integer for command/i, 'SYNTAX', 'INVALID_VALUE'],
  [
    /pull queries don't|table scan|condition on the key|bound on key|for disjunct|comparison must (be between|directly)/i,
    'INVALID_QUERY',
  ],
  [/isn't queryable/i, 'WRONG_SOURCE_KIND'],
  [/columns and values to match/i, 'SCHEMA_MISMATCH'],
  [/inserting into column/i, 'RESERVED_NAME'],
  [/type of the key column|like condition/i, 'TYPE_MISMATCH'],
  [/key columns can not be null/i, 'UNTYPED_NULL'],
  [/ambiguous method|accept parameters/i, 'NO_MATCHING_SIGNATURE'],
  [/is ambiguous/i, 'AMBIGUOUS_COLUMN'],
  [/any functions/i, 'UNKNOWN_FUNCTION'],
  [/name or alias/i, 'UNKNOWN_SOURCE'],
  [/window bounds|windowed tables/i, 'INVALID_WINDOW'],
  [/unknown column window/i, 'INVALID_WINDOW', 'MISPLACED_FUNCTION'],
  [/be resolved|unknown column/i, 'UNKNOWN_COLUMN'],
  [/reserved column/i, 'RESERVED_NAME'],
  [/header/i, 'INVALID_HEADER_COLUMN'],
  [/map keys|more than once|primary key'|'key' column|require a (primary )?key/i, 'INVALID_KEY'],
  [/must include|missing (in|from) projection/i, 'KEY_NOT_PROJECTED'],
  [/no (value )?columns (supplied)?\.|no value columns/i, 'NO_VALUE_COLUMNS'],
  [/key format does/i, 'FORMAT_MISMATCH'],
  [/join|repartitioning|windowed sources/i, 'INVALID_JOIN'],
  [/duplicate/i, 'DUPLICATE_NAME'],
  [/be nested|table functions/i, 'MISPLACED_FUNCTION'],
  [/group by|aggregation functions/i, 'INVALID_AGGREGATION'],
  [/read-only|on source (stream|table)s/i, 'READ_ONLY'],
  [/into a stream/i, 'WRONG_SOURCE_KIND'],
  [/timestamp column/i, 'INVALID_TIMESTAMP_COLUMN'],
  [/with null|all null|null type|type of null|constructor/i, 'UNTYPED_NULL'],
  [/cast of/i, 'INVALID_CAST'],
  [/cannot compare|type error|operator does|arithmetic|input syntax/i, 'TYPE_MISMATCH'],
  [/numeric literal|overflows/i, 'INVALID_VALUE'],
  [
    /wrap_single|configuration|configs|unknown format|_format'|_schema_id|window_size|fullschemaname/i,
    'INVALID_PROPERTY',
  ],
  [/not exist in the schema reg/i, 'SCHEMA_NOT_FOUND'],
  [/incompatible schema|sink schema|reordered/i, 'SCHEMA_MISMATCH'],
  [/format|only supports|with avro/i, 'FORMAT_MISMATCH'],
  [/in process/i, 'PROCESSING'],
]

export function acceptedReasons(message: string): readonly Reason[] {
  const [, ...reasons] = keywords.find(([pattern]) => pattern.test(message)) ?? []
  return reasons
}
