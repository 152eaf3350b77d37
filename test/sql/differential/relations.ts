/** What the generators of queries know about a source or a subquery. */
import type { SeededRandom } from '@naru/fakes'
import {
  type Column,
  heartbeatText,
  type Source,
  sourceColumns,
  type TimeType,
  type Workload,
} from './data.ts'
import {
  columnsOf,
  differently,
  type Expression,
  Expressions,
  joined,
  type Sql,
  sql,
} from './expressions.ts'

export interface Relation {
  /**
   * A query, or the name of a source. In DuckDB, a stream also has its records' timestamp, `TS`.
   * With a `time`, a query has the time attribute `ET`, in DuckDB as epoch milliseconds.
   */
  readonly text: Sql
  readonly isTable: boolean
  /** The key columns come first. */
  readonly columns: readonly Column[]
  readonly keyLength: number
  readonly time?: Omit<TimeAttribute, keyof Sql> | undefined
  /** Whether no two rows of a stream have the same time. */
  readonly hasUniqueTimes?: boolean | undefined
  /** Whether its records are older than those of all streams that are not snapshots. */
  readonly isSnapshot: boolean
  /** Whether some of its records are those of a snapshot. */
  readonly hasSnapshot: boolean
  /** Whether its statement has a join without a bound. */
  readonly needsTtl: boolean
  /** Whether its statement or one upstream has such a join. */
  readonly hasExpiringJoin: boolean
  /** The names of the streams that it is computed from, directly or through other queries. */
  readonly streams: readonly string[]
  /** Whether its statement reads a stream that another query writes, which can be unordered. */
  readonly readsStreamLink: boolean
  /** Undefined for a subquery, or the result of another query. */
  readonly source?: Source
  /** The name of the stream or table that another query writes with its rows. */
  readonly link?: string
  /** Whether it only filters and projects a named relation. */
  readonly isCopy?: boolean
}

export const isNamed = ({ source, link, isCopy }: Relation) => Boolean(source || link || isCopy)

export interface TimeAttribute extends Sql {
  readonly type: TimeType
  /** Whether a join can have made the records' timestamp later. `OVER` and `AS OF` reject that. */
  readonly isShifted?: boolean | undefined
}

/** The times that a stream passes on. `record` exists only in DuckDB. */
export interface Times {
  readonly record: Sql
  readonly attribute: TimeAttribute | undefined
}

/** For a stream whose times the oracle does not know. No operator that needs them may read it. */
export const untimed: Times = { record: sql`NULL`, attribute: undefined }

/** A relation in a FROM clause. */
export interface Operand {
  /** Without the alias. */
  readonly reference: Sql
  readonly text: Sql
  readonly alias: string
  readonly columns: readonly Expression[]
  readonly key: readonly Expression[]
  /** Undefined for a table. */
  readonly times: Times | undefined
}

/** What the input of a query must allow for, or its run must do. */
type Need =
  /** Some rows are emitted only when a window closes. */
  | 'closing'
  /** One row becomes several rows with the same time. */
  | 'copies'
  /** An operator can find a row late. */
  | 'deadline'
  /** A row that is reported as late still gets those of its matches that are stored. */
  | 'partial matches'
  /** A row that is far behind has no result that the oracle knows. */
  | 'recent rows'
  /** A row joins a table that can change afterwards. */
  | 'versions'
  /** Like `closing`, but only in a query with a `STATE_TTL`. */
  | 'closing with a TTL'

/** Edits of a query that must not change its result. */
export const variations = [
  'tables in subqueries',
  'always-true filters',
  'heartbeats, removed by a view',
  'heartbeats, removed by another query',
] as const
export type Variation = (typeof variations)[number]

export const hasHeartbeats = (variation?: Variation) => variation?.startsWith('heartbeats') === true

/** Creates the stream that a variation with heartbeats reads in place of `source`. */
export function heartbeatFilterOf({ name, timeType }: Source, variation: Variation): string {
  const rows = `FROM ${name} WHERE S IS DISTINCT FROM '${heartbeatText}';`
  if (variation !== 'heartbeats, removed by a view')
    return `CREATE STREAM LIVE_${name} WITH (FORMAT = 'JSON') AS SELECT * ${rows}`
  // A view has no ROWTIME.
  const columns = [...sourceColumns.map((it) => it.name), timeType ? 'TS' : 'ROWTIME AS TS']
  return `CREATE VIEW LIVE_${name} AS SELECT ${columns} ${rows}`
}

/** The state of the generation of one query. */
export class Generation {
  readonly random: SeededRandom
  readonly workload: Workload
  /** The definitions of the WITH clause. */
  readonly definitions: Sql[] = []
  /** The `CREATE VIEW` statements. Each query is preceded by those that exist so far. */
  readonly views: string[] = []
  /** The statements whose results the query reads, and how many there may be. */
  readonly chain: string[] = []
  maxChainLength = 0
  /** What the query uses, for a report. */
  readonly features: string[] = []
  /** A source for each time that the query reads it. */
  readonly reads: Source[] = []
  readonly needs: Need[] = []
  /** Must not affect the use of `random`, so that a seed yields the same query otherwise. */
  readonly #variation: Variation | undefined
  #names = 0

  constructor(random: SeededRandom, workload: Workload, variation?: Variation) {
    this.#variation = variation
    this.random = random
    this.workload = workload
  }

  /** Calls one of `generators` until there is a result. Failed attempts leave no trace. */
  oneOf(...generators: (() => Relation | undefined)[]): Relation {
    const lists = [this.definitions, this.views, this.chain, this.features, this.reads, this.needs]
    const lengths = lists.map(({ length }) => length)
    for (;;) {
      const relation = this.random.pick(generators)()
      if (relation !== undefined) return relation
      for (const [index, list] of lists.entries()) list.length = lengths[index]!
    }
  }

  uses(feature: string, ...needs: Need[]): void {
    this.features.push(feature)
    this.needs.push(...needs)
  }

  sourceOf(source: Source): Relation {
    const { name, isTable, isSnapshot } = source
    this.reads.push(source)
    const origin = {
      ...originOf(),
      isSnapshot,
      hasSnapshot: isSnapshot,
      streams: isTable ? [] : [name],
    }
    const shape = { isTable, columns: sourceColumns, keyLength: 1, hasUniqueTimes: true }
    const isFiltered = !isTable && hasHeartbeats(this.#variation)
    const text = differently(sql`${isFiltered ? 'LIVE_' : ''}${name}`, sql`${name}`)
    return { text, ...shape, ...origin, source }
  }

  /** @param needsName Whether the relation cannot be a query in parentheses. */
  operandOf(relation: Relation, needsName = false): Operand {
    const { text, columns, keyLength, source, link, isTable } = relation
    const alias = `R${++this.#names}`
    let reference = source ? text : sql`(${text})`
    if (link) reference = differently(sql`${link}`, reference)
    else if (!source && this.random.chance(0.15)) {
      this.uses('view')
      this.views.push(
        `CREATE VIEW IF NOT EXISTS V${alias} AS ${this.withDefinitions(text).naru};\n`,
      )
      reference = differently(sql`V${alias}`, reference)
    } else if (!source && (needsName || this.random.chance(0.3))) {
      this.uses('WITH')
      this.definitions.push(sql`Q${alias} AS ${reference}`)
      reference = sql`Q${alias}`
    }
    if (isTable && this.#variation === 'tables in subqueries')
      reference = sql`(SELECT * FROM ${reference})`
    const expressions = columnsOf(alias, columns)
    const times = { record: sql`${alias}.TS`, attribute: this.#attributeOf(relation, alias) }
    return {
      reference,
      text: sql`${reference} AS ${alias}`,
      alias,
      columns: expressions,
      key: expressions.slice(0, keyLength),
      times: isTable ? undefined : times,
    }
  }

  /** May make a subquery a persistent query of its own. DuckDB still gets the subquery. */
  persisted(relation: Relation): Relation {
    const { random, chain } = this
    const { isTable, source, keyLength } = relation
    if (source || chain.length >= this.maxChainLength || !random.chance(0.7)) return relation
    this.uses(`chain through a ${isTable ? 'table' : 'stream'}`)
    const link = `LINK${chain.length + 1}`
    // A join needs equal partition counts, which it has if it repartitions a side without a key.
    const mayResize = !isTable && keyLength === 0
    const properties = [
      mayResize && random.chance(0.5) ? `PARTITIONS = ${1 + random.below(5)}` : [],
      isTable && random.chance(0.3) ? 'ORDERED = TRUE' : [],
    ].flat()
    chain.push(this.statementOf(link, relation, properties))
    // A filter can leave a link behind its only source, so the link has a time of its own.
    const streams = relation.streams.length === 1 ? [link] : relation.streams
    return { ...relation, link, needsTtl: false, streams, readsStreamLink: !isTable }
  }

  statementOf(name: string, { text, isTable, needsTtl }: Relation, more: string[] = []): string {
    const properties = ["FORMAT = 'JSON'", ...(needsTtl ? ["STATE_TTL = '365 DAYS'"] : []), ...more]
    const query = this.withDefinitions(text).naru
    return `${this.views.join('')}CREATE ${isTable ? 'TABLE' : 'STREAM'} ${name} WITH (${properties}) AS ${query};`
  }

  /** Prepends the WITH clause. */
  withDefinitions(query: Sql): Sql {
    return this.definitions.length === 0 ? query : sql`WITH ${this.definitions} ${query}`
  }

  over(scope: readonly Expression[]): Expressions {
    return new Expressions(this.random, scope)
  }

  /** Adds the clauses of an aggregate call to the features. */
  noted(call: Expression): Expression {
    if (call.naru.includes('(DISTINCT ')) this.uses('DISTINCT in an aggregate')
    if (call.naru.includes(' FILTER ')) this.uses('FILTER')
    return call
  }

  /** Returns one to `max` results of `generate`. */
  some<T>(max: number, generate: () => T): T[] {
    return Array.from({ length: 1 + this.random.below(max) }, generate)
  }

  /** A WHERE clause, or nothing. */
  filter(scope: readonly Expression[]): Sql {
    const conditions: Sql[] = []
    if (this.random.chance(0.25)) conditions.push(this.over(scope).condition())
    else if (this.random.chance(0.15)) {
      this.uses('rare filter')
      conditions.push(this.over(scope).rareCondition())
    }
    const column = this.random.pick(scope)
    if (this.#variation === 'always-true filters')
      conditions.push(sql`(${column} IS NULL OR ${column} IS NOT NULL)`)
    return conditions.length === 0 ? sql`` : sql` WHERE ${joined(conditions, ' AND ')}`
  }

  /** A ksqlDB grace period that covers the disorder. A watermark makes it optional. */
  gracePeriod(): string | undefined {
    const { hasWatermarks, disorderMs } = this.workload
    if (hasWatermarks && this.random.chance(0.5)) return undefined
    return `GRACE PERIOD ${disorderMs + this.random.pick([0, 1000])} MILLISECONDS`
  }

  /** Standard SQL has no grace periods, so it needs a watermark for any disorder. */
  #attributeOf({ source, link, time }: Relation, alias: string): TimeAttribute | undefined {
    const { hasWatermarks, disorderMs } = this.workload
    if (!hasWatermarks && disorderMs > 0) return undefined
    if (!source && !link) return time && { ...time, ...sql`${alias}.ET` }
    const isView = source && !source.isTable && this.#variation === 'heartbeats, removed by a view'
    const naru = `${alias}.${source?.timeType || isView ? 'TS' : 'ROWTIME'}`
    return { naru, batch: `${alias}.TS`, type: source?.timeType ?? 'BIGINT' }
  }
}

export function originOf(...inputs: Relation[]) {
  return {
    isSnapshot: inputs.every(({ isSnapshot }) => isSnapshot),
    hasSnapshot: inputs.some(({ hasSnapshot }) => hasSnapshot),
    needsTtl: inputs.some(({ needsTtl }) => needsTtl),
    hasExpiringJoin: inputs.some(({ hasExpiringJoin }) => hasExpiringJoin),
    streams: [...new Set(inputs.flatMap(({ streams }) => streams))],
    readsStreamLink: inputs.some(({ readsStreamLink }) => readsStreamLink),
  }
}

/**
 * Whether `DISTINCT` or a step with a `STATE_TTL` can hold rows of `input` after the last record.
 * Such a step stores each row of an unordered input until the slowest stream has reached the row.
 * If one stream ends at 12:00 and another at 12:05, only the clock releases the last five minutes.
 */
export const canStallSorting = (input: Relation) =>
  !input.isTable && input.readsStreamLink && input.streams.length > 1

/** Names the selected expressions, and adds the times of a stream. */
export function selectList(
  key: readonly Expression[],
  values: readonly Expression[],
  times?: Times,
) {
  // A key column can be selected only once.
  const isKey = (value: Expression) =>
    key.length > 0 && (/^\w+\.\w+$/.test(value.naru) || key.some(({ naru }) => naru === value.naru))
  const all = [...key, ...values.map((value) => (isKey(value) ? asValue(value) : value))]
  const columns = all.map(({ kind }, index) => ({ name: `C${index}`, kind }))
  const items = all.map((expression, index) => sql`${expression} AS C${index}`)
  const list = sql`${times?.attribute ? [...items, sql`${times.attribute} AS ET`] : items}`
  return {
    list: times ? differently(list, sql`${list}, ${times.record} AS TS`) : list,
    shape: { columns, keyLength: key.length, time: times?.attribute },
  }
}

/** Keeps a column from becoming part of the result's key. */
export const asValue = (value: Expression): Expression => ({
  ...value,
  ...differently(sql`AS_VALUE(${value})`, value),
})

/** A duration that can be added to `time`. */
export const durationOf = (millis: number, { type }: TimeAttribute): Sql =>
  differently(type === 'BIGINT' ? sql`${millis}` : intervalOf(millis), sql`${millis}`)

export const intervalOf = (millis: number): Sql => sql`INTERVAL '${millis}' MILLISECOND`
