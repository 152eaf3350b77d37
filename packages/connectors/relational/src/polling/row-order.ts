import { ConnectError, DataError, type SourcePosition } from '@naru/connect-api'
import type { PolledColumn, TextRow } from './polled-database.ts'
import { type PollingConfig, waitsForTransactions } from './polling-config.ts'
import { formatTimestamp, lowestFutureTimestamp, parseTimestamp } from './timestamps.ts'

/** The values of a row's offset columns, as the database prints them. */
export interface RowKey {
  readonly timestamp?: string | undefined
  readonly incrementing?: string | undefined
}

/** The rows up to a key. With `below`, only those whose first sort expression is less than it. */
export interface Bound extends RowKey {
  readonly below?: string | undefined
}

/** The order in which an incremental mode reads a table, as SQL and as Confluent's offsets. */
export class RowOrder {
  readonly #timestamps: readonly number[]
  readonly #incrementing: number | undefined
  /** The sort expressions: the timestamp, the incrementing column, or both. */
  readonly terms: readonly string[]
  readonly #zone: string

  /** @throws ConnectError if the columns cannot order the rows of `table`. */
  constructor(config: PollingConfig, table: string, columns: readonly PolledColumn[]) {
    const timestamps = config.mode.startsWith('timestamp')
      ? timestampColumns(config, table, columns)
      : []
    const incrementing = config.mode.endsWith('incrementing')
      ? [incrementingColumn(config, table, columns)]
      : []
    const groups = [timestamps, incrementing].filter((group) => group.length > 0)
    const nullable = groups.find((group) => group.every(({ optional }) => optional))
    if (nullable !== undefined && config['validate.non.null'] && config.query === '') {
      const names = nullable.map(({ name }) => name).join(', ')
      throw new ConnectError(`Offset column ${names} of ${table} is nullable`, {
        hint: 'Declare it NOT NULL, or set validate.non.null=false to skip the rows with nulls.',
      })
    }
    this.#timestamps = timestamps.map((column) => columns.indexOf(column))
    this.#incrementing = incrementing.map((column) => columns.indexOf(column))[0]
    this.terms = groups.map((group) => {
      const list = group.map(({ expression }) => expression).join(', ')
      return group.length === 1 ? list : `COALESCE(${list})`
    })
    this.#zone = timestamps[0]?.kind === 'local' ? config['db.timezone'] : 'UTC'
  }

  get hasTimestamp(): boolean {
    return this.#timestamps.length > 0
  }

  /** The index of the column whose ids alone order the rows, if there is one. */
  get idColumn(): number | undefined {
    return this.hasTimestamp ? undefined : this.#incrementing
  }

  /** The value of the first sort expression. */
  firstOf({ timestamp, incrementing }: RowKey): string | undefined {
    return this.hasTimestamp ? timestamp : incrementing
  }

  keyOf(row: TextRow): RowKey {
    return {
      timestamp: this.#timestamps.map((index) => row[index]).find((text) => text !== null),
      incrementing: row[this.#incrementing ?? -1] ?? undefined,
    }
  }

  /**
   * Selects the highest value of the first sort expression in the rows that follow `after`. A
   * timestamp must be lower than any that a clock can yield from `cutoffMs` on.
   */
  selectLimit(from: string, after: RowKey, cutoffMs: number): string {
    const conditions = this.#follows(after)
    if (this.hasTimestamp) {
      conditions.push(`${this.terms[0]} < '${lowestFutureTimestamp(cutoffMs, this.#zone)}'`)
    }
    return `SELECT MAX(${this.terms[0]}) FROM ${from} WHERE ${conditions.join(' AND ')}`
  }

  /** The clauses that select the rows that follow `after`, up to a result of `selectLimit`. */
  range(after: RowKey, limit: string): string {
    const conditions = [...this.#follows(after), `${this.terms[0]} <= ${literal(limit)}`]
    return `WHERE ${conditions.join(' AND ')} ORDER BY ${this.terms.join(', ')}`
  }

  /** Selects the first sort expression of the row that lies `count` rows before `after`. */
  selectFloor(from: string, after: Bound, count: number): string {
    const [first] = this.terms
    return `SELECT ${first} FROM ${from} WHERE ${this.#reaches(after)}
      ORDER BY ${first} DESC LIMIT 1 OFFSET ${count}`
  }

  /** Selects the number of rows from each result of `selectFloor` up to `after`. */
  selectCounts(from: string, after: Bound, floors: readonly (string | undefined)[]): string {
    const counts = floors.map((floor) => {
      const bound = floor === undefined ? '' : ` AND ${this.terms[0]} >= ${literal(floor)}`
      return `(SELECT COUNT(*) FROM ${from} WHERE ${this.#reaches(after)}${bound})`
    })
    return `SELECT ${counts.join(', ')}`
  }

  /** Undefined for a timestamp that is no point in time, such as `-infinity` or a zero date. */
  offsetOf({ timestamp, incrementing }: RowKey): SourcePosition | undefined {
    const offset = incrementing === undefined ? {} : { incrementing: BigInt(incrementing) }
    if (timestamp === undefined) return offset
    try {
      const micros = parseTimestamp(timestamp, this.#zone)
      const fraction = ((micros % 1_000_000n) + 1_000_000n) % 1_000_000n
      // The start of daylight saving time skips local times, which a column can hold nonetheless.
      const isSkipped =
        this.#zone !== 'UTC' && !formatTimestamp(micros, this.#zone).startsWith(timestamp)
      return {
        ...offset,
        timestamp: Number((micros - (fraction % 1000n)) / 1000n),
        timestamp_nanos: Number(fraction) * 1000,
        ...(isSkipped && { timestamp_text: timestamp }),
      }
    } catch (error) {
      if (error instanceof DataError) return undefined
      throw error
    }
  }

  keyAt(offset: SourcePosition): RowKey {
    const integer = (name: string) => {
      const value = offset[name] ?? undefined
      if (value === undefined || /^-?\d+$/.test(String(value))) return value?.toString()
      throw new ConnectError(`${name} in the stored offset must be an integer, got ${value}`)
    }
    const incrementing = this.#incrementing === undefined ? undefined : integer('incrementing')
    const millis = this.hasTimestamp ? integer('timestamp') : undefined
    if (millis === undefined) return { incrementing }
    const micros =
      BigInt(millis) * 1000n + ((BigInt(integer('timestamp_nanos') ?? 0) / 1000n) % 1000n)
    const text = offset['timestamp_text']
    const isCurrent = typeof text === 'string' && parseTimestamp(text, this.#zone) === micros
    return { incrementing, timestamp: isCurrent ? text : formatTimestamp(micros, this.#zone) }
  }

  /** The condition for the rows that a read up to `after` has passed. */
  #reaches(after: Bound): string {
    const [operator, value] = after.below ? ['<', after.below] : ['<=', this.firstOf(after) ?? '']
    const bound = `${this.terms[0]} ${operator} ${literal(value)}`
    const known = this.terms.map((term) => `${term} IS NOT NULL`)
    return [...known, bound, `NOT (${this.#follows(after).join(' AND ')})`].join(' AND ')
  }

  #follows(after: RowKey): string[] {
    const [first, second] = this.terms
    const conditions = this.terms.map((term) => `${term} IS NOT NULL`)
    const [value, { incrementing }] = [this.firstOf(after), after]
    if (value === undefined) return conditions
    const exceeds = `${first} > ${literal(value)}`
    if (second === undefined || incrementing === undefined) return [...conditions, exceeds]
    // The redundant bound lets the server use an index on the timestamp.
    const bound = `${first} >= ${literal(value)}`
    return [...conditions, bound, `(${exceeds} OR ${second} > ${literal(incrementing)})`]
  }
}

/** Integers stay unquoted, because MySQL compares a number with a string as doubles. */
function literal(text: string): string {
  if (/^-?\d+$/.test(text)) return text
  if (/^[\w :.+-]+$/.test(text)) return `'${text}'`
  throw new ConnectError(`An offset must be an integer or a timestamp, got ${text}`)
}

/** A query's column may be qualified, as Confluent's connector requires in a join. */
function findColumn(table: string, columns: readonly PolledColumn[], name: string): PolledColumn {
  const plain = name.replace(/^.*\.|["`]/g, '').toLowerCase()
  const column =
    columns.find((candidate) => candidate.name === name) ??
    columns.find((candidate) => candidate.name.toLowerCase() === plain)
  if (column !== undefined) return column
  const names = columns.map((candidate) => candidate.name).join(', ')
  throw new ConnectError(`Offset column ${name} is not among the columns of ${table}: ${names}`, {
    hint: 'Correct the name, or exclude the table.',
  })
}

function timestampColumns(
  config: PollingConfig,
  table: string,
  columns: readonly PolledColumn[],
): PolledColumn[] {
  const names = config['timestamp.column.name']
  const found = names.map((name) => findColumn(table, columns, name))
  const isUtc = config['db.timezone'] === 'UTC'
  const kinds = new Set(found.map(({ kind }) => (isUtc && kind === 'local' ? 'instant' : kind)))
  if (kinds.size === 1 && (kinds.has('local') || kinds.has('instant'))) return found
  throw new ConnectError(
    `Offset column ${names.join(', ')} of ${table} must have one timestamp type`,
  )
}

function incrementingColumn(
  config: PollingConfig,
  table: string,
  columns: readonly PolledColumn[],
): PolledColumn {
  const name = config['incrementing.column.name'] || columns.find((each) => each.generated)?.name
  if (name === undefined) {
    const hint = 'Set incrementing.column.name.'
    throw new ConnectError(`No column of ${table} is numbered by the database`, { hint })
  }
  const column = findColumn(table, columns, name)
  const subject = `Offset column ${name} of ${table}`
  if (column.kind !== 'integer') throw new ConnectError(`${subject} must have an integer type`)
  const needsOrder = config.mode === 'incrementing' && waitsForTransactions(config)
  if (column.generated !== 'unordered' || !needsOrder) return column
  throw new ConnectError(`${subject} has a cached, cyclic or descending sequence`, {
    hint: 'Its ids do not grow with time. Alter the sequence, or use a timestamp mode.',
  })
}
