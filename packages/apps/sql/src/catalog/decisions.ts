/**
 * A stored query is planned again from its text at each start, possibly by a later release.
 * Wherever releases lay out state or compute results differently, the planner therefore follows the
 * *decisions* of the release that created the query. No other module compares state versions.
 *
 * To change such behavior, add a field, and read it from the context of the planner or the
 * topology. Give it the former behavior in `version5`, which also applies to every query that was
 * stored without the field. Never rename or remove a field.
 */

/** Plain JSON. Each field is a boolean, a number or a string. */
export interface Decisions {
  /**
   * Whether the planner counts on Streams to repartition every table and every input of a join or
   * an aggregation. Otherwise it names its own repartition topics, and encodes keys, as if state
   * stayed in the tasks of the input. Streams then adds the others where that state is.
   */
  readonly repartitionsInput: boolean
  /** Whether the copies of a repeated window aggregation share their state. */
  readonly sharesRepeatedWindows: boolean
  /** Whether an aggregate is cut to its limit with standard semantics too, instead of failing. */
  readonly cutsAggregates: boolean
  /**
   * Whether sums widen, COUNT_DISTINCT is exact, and collections exceed 1,000 values. If not, an
   * aggregate has its `former` overloads.
   */
  readonly exactAggregates: boolean
}

/** The decisions of new and transient queries. */
export const currentDecisions: Decisions = {
  repartitionsInput: true,
  sharesRepeatedWindows: true,
  cutsAggregates: false,
  exactAggregates: true,
}

const version5: Decisions = {
  repartitionsInput: true,
  sharesRepeatedWindows: true,
  cutsAggregates: false,
  exactAggregates: false,
}

/** Version 5 before queries had `createdAt`, which includes those that it took over from 4. */
const earlyVersion5: Decisions = { ...version5, cutsAggregates: true }

const version4: Decisions = {
  ...earlyVersion5,
  repartitionsInput: false,
  sharesRepeatedWindows: false,
}

/** Queries store their decisions since version 6, so a new decision needs no new version. */
export const currentStateVersion = 6

/** Those of the oldest queries that still run. */
export const oldestDecisions = version4

/** The fields of a `PersistentQuery` that determine its decisions. */
interface Versioned {
  readonly stateVersion: number
  readonly decisions?: Partial<Decisions> | undefined
  readonly createdAt?: number | undefined
  readonly sink?: unknown
}

/** Whether the query is older than the two semantics, and has a mixture of both. */
export const mixesSemantics = ({ stateVersion }: Versioned) => stateVersion < 4

/** Undefined if the query is too old for this release, or has a decision of a later one. */
export function decisionsOf(query: Versioned): Decisions | undefined {
  switch (query.stateVersion) {
    case 3:
      // Expressions had another meaning, but the query of a source table has none.
      return query.sink === undefined ? version4 : undefined
    case 4:
      return version4
    case 5:
      return query.createdAt === undefined ? earlyVersion5 : version5
    case currentStateVersion: {
      const isKnown = Object.keys(query.decisions ?? {}).every((name) => name in currentDecisions)
      return isKnown ? { ...version5, ...query.decisions } : undefined
    }
    default:
      return undefined
  }
}
