/** Generates expressions, each in Naru's dialect and in DuckDB's. */
import type { SeededRandom } from '@naru/fakes'
import type { Column, Kind } from './data.ts'

/** Two texts with the same meaning. */
export interface Sql {
  readonly naru: string
  readonly batch: string
}

export interface Expression extends Sql {
  readonly kind: Kind
}

type Part = Sql | readonly Sql[] | string | number

/** Builds both texts from one template. Lists are separated by commas. */
export function sql(strings: TemplateStringsArray, ...parts: Part[]): Sql {
  const render = (dialect: keyof Sql) => {
    const textOf = (part: Part) =>
      typeof part === 'object'
        ? [part]
            .flat()
            .map((each) => each[dialect])
            .join(', ')
        : part
    return String.raw({ raw: strings }, ...parts.map(textOf))
  }
  return { naru: render('naru'), batch: render('batch') }
}

export const differently = (naru: Sql, batch: Sql): Sql => ({ naru: naru.naru, batch: batch.batch })

export function joined(parts: readonly Sql[], separator: string): Sql {
  const render = (dialect: keyof Sql) => parts.map((part) => part[dialect]).join(separator)
  return { naru: render('naru'), batch: render('batch') }
}

export function columnsOf(alias: string, columns: readonly Column[]): Expression[] {
  return columns.map(({ name, kind }) => ({ ...sql`${alias}.${name}`, kind }))
}

/** For each kind, a value within the range of the data. */
const literals: Readonly<Record<Kind, string>> = {
  integer: '2',
  string: "'a'",
  decimal: '1.5',
  timestamp: "CAST('2024-01-02' AS TIMESTAMP)",
  double: '1.25e0',
}

/** Generates expressions over the columns in `scope`, with values too small to overflow. */
export class Expressions {
  readonly #random: SeededRandom
  readonly #scope: readonly Expression[]

  constructor(random: SeededRandom, scope: readonly Expression[]) {
    this.#random = random
    this.#scope = scope
  }

  /** A column, or a function of columns. */
  any(): Expression {
    const random = this.#random
    const column = random.pick(this.#scope)
    if (random.chance(0.6)) return column
    const { kind } = column
    const other = random.pick(this.#scope.filter((each) => each.kind === kind))
    const forms = [
      sql`COALESCE(${column}, ${other})`,
      sql`CASE WHEN ${this.condition()} THEN ${column} ELSE ${other} END`,
      sql`CASE WHEN ${this.condition()} IS NULL THEN ${column} ELSE ${other} END`,
      ...this.#functionsOf(column, other),
    ]
    return { ...random.pick(forms), kind }
  }

  /** An expression that can be a key. */
  key(): Expression | undefined {
    return Array.from({ length: 5 }, () => this.any()).find(({ kind }) => kind !== 'double')
  }

  condition(): Sql {
    const random = this.#random
    if (random.chance(0.2))
      return sql`(${this.condition()} ${random.pick(['AND', 'OR', 'OR NOT'])} ${this.condition()})`
    const column = random.pick(this.#scope)
    if (random.chance(0.2)) return sql`(${column} IS NOT NULL)`
    const others = this.#scope.filter((each) => each.kind === column.kind && each !== column)
    const operands = [...others, sql`${literals[column.kind]}`]
    const operator = random.pick(['<', '<=', '>=', '>', '<>'])
    return sql`(${column} ${operator} ${random.pick(operands)})`
  }

  /** A condition that few rows satisfy, like that of an alert. */
  rareCondition(): Sql {
    const column = this.#random.pick(this.#scope)
    const isNull = sql`(${column} IS NULL)`
    if (column.kind === 'timestamp' || column.kind === 'double') return isNull
    return this.#random.pick([isNull, sql`(${column} = ${literals[column.kind]})`])
  }

  /** @param canRetract Whether the call must be able to aggregate a table. */
  aggregate(canRetract: boolean): Expression {
    const random = this.#random
    if (random.chance(0.25)) return this.standardAggregate(true)
    const operand = this.any()
    const { kind } = operand
    const forms: Expression[] = [
      { ...sql`COUNT(*)`, kind: 'integer' },
      { ...sql`COUNT(${operand})`, kind: 'integer' },
      { ...sql`${random.pick(['MIN', 'MAX'])}(${operand})`, kind },
    ]
    if (kind === 'integer' || kind === 'decimal') forms.push({ ...sql`SUM(${operand})`, kind })
    if (kind === 'integer') forms.push({ ...sql`AVG(${operand})`, kind: 'double' })
    if (!canRetract && kind === 'string') {
      const call = differently(sql`COUNT_DISTINCT(${operand})`, sql`COUNT(DISTINCT ${operand})`)
      forms.push({ ...call, kind: 'integer' })
    }
    return random.pick(forms)
  }

  /** A call that may have `DISTINCT` or `FILTER`. */
  standardAggregate(needsClause = false): Expression {
    const random = this.#random
    const operand = this.any()
    const calls: (readonly [string, Kind])[] = [
      ['COUNT', 'integer'],
      ['COUNT', 'integer'],
      [random.pick(['MIN', 'MAX']), operand.kind],
    ]
    if (operand.kind === 'integer' || operand.kind === 'decimal') calls.push(['SUM', operand.kind])
    if (operand.kind === 'integer') calls.push(['AVG', 'double'])
    const [name, kind] = random.pick(calls)
    const isDistinct = random.chance(needsClause ? 0.6 : 0.15)
    const isFiltered = (needsClause && !isDistinct) || random.chance(0.2)
    const filter = isFiltered ? sql` FILTER (WHERE ${this.condition()})` : ''
    return { ...sql`${name}(${isDistinct ? 'DISTINCT ' : ''}${operand})${filter}`, kind }
  }

  #functionsOf(a: Expression, b: Expression): Sql[] {
    switch (a.kind) {
      case 'integer':
        return [sql`(${a} + ${b})`, sql`(${a} % 3)`, sql`ABS(${a} - 2)`]
      case 'string':
        return [
          sql`UPPER(${a})`,
          sql`LOWER(${a})`,
          sql`TRIM(${a})`,
          sql`(${a} || ${b})`,
          sql`CONCAT(${a}, ${b})`,
          sql`SUBSTRING(${a}, 0, 2)`,
        ]
      case 'decimal':
        return [
          sql`(${a} - ${b})`,
          // DuckDB's decimals have at most 38 digits, and a SUM has all 38. A UNION ALL or COALESCE
          // with a sum of scale 1 would round 99.99 to 100.0, so every decimal keeps scale 2.
          differently(sql`ROUND(${a}, 1)`, sql`CAST(ROUND(${a}, 1) AS DECIMAL(18, 2))`),
        ]
      case 'timestamp':
        return [
          sql`CAST(DATE_TRUNC('${this.#random.pick(['hour', 'day'])}', ${a}) AS TIMESTAMP)`,
          sql`(${a} + INTERVAL '90' MINUTE)`,
        ]
      case 'double':
        return []
    }
  }
}
