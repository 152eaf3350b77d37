/** Generates a chain of simple queries whose rows have values near the limits of their types. */
import type { SeededRandom } from '@naru/fakes'
import { differently, type Sql, sql } from '../expressions.ts'
import { pickFormat } from '../formats.ts'
import { batchLiteralOf, type Type, types } from './types.ts'

export interface Column {
  readonly name: string
  readonly type: Type
}

interface Selected extends Sql {
  readonly type: Type
}

/** A stream or a table of the chain. */
export interface Link {
  readonly name: string
  readonly isTable: boolean
  readonly key: readonly Column[]
  readonly values: readonly Column[]
  /** Creates it. DuckDB gets a table with the final rows. */
  readonly statement: Sql
  readonly features: readonly string[]
}

export interface Chain {
  /** From the source, a stream of JSON without a key, to the result, which is JSON too. */
  readonly links: readonly Link[]
  readonly rows: readonly (readonly (string | null)[])[]
}

/** A computed number of which only the value is compared. */
const decimal: Type = { name: 'DECIMAL', kind: 'exact', values: [] }

export function generateChain(random: SeededRandom): Chain {
  const values = Array.from({ length: 2 + random.below(4) }, (_, index) => ({
    name: `C${index}`,
    type: random.pick<Type>([...Object.values(types), types.int, types.bigint, types.string]),
  }))
  // With few values in a column, rows share keys, and not every chain has an overflow.
  const pools = values.map(({ type }) => [
    null,
    ...Array.from({ length: 1 + random.below(5) }, () => random.pick(type.values)),
  ])
  const rows = Array.from({ length: 4 + random.below(16) }, () =>
    pools.map((it) => random.pick(it)),
  )
  const { unfit } = values[0]!.type
  if (unfit && random.chance(0.05)) random.pick(rows)[0] = random.pick(unfit)
  const literals = rows.map((row) => row.map((it, at) => batchLiteralOf(values[at]!.type, it)))
  const statement = differently(
    sql`CREATE STREAM SOURCE (${values.map(({ name, type }) => sql`${name} ${type.name}`)}) WITH (KAFKA_TOPIC = 'SOURCE')`,
    sql`CREATE TABLE SOURCE (${values.map(({ name }) => sql`${name}`)}) AS VALUES ${literals.map((row) => sql`(${row.join()})`)}`,
  )
  const links: Link[] = [
    { name: 'SOURCE', isTable: false, key: [], values, statement, features: [] },
  ]
  const length = 2 + random.below(3)
  while (links.length <= length) {
    const name = links.length === length ? 'RESULT' : `LINK${links.length}`
    links.push(linkOf(random, name, links.at(-1)!))
  }
  return { links, rows }
}

function linkOf(random: SeededRandom, name: string, input: Link): Link {
  const selected = ({ name, type }: Column): Selected => ({ ...sql`I.${name}`, type })
  const scope = [...input.key, ...input.values].map(selected)
  const isFirst = input.name === 'SOURCE'
  const some = (max: number) =>
    Array.from({ length: 1 + random.below(max) }, () => random.pick(scope))
  // A query reads only the columns that it uses, but DuckDB fails for any unfit value.
  const operands = isFirst ? [scope[0]!, ...some(4)] : some(4)
  const steps = ['projection', 'GROUP BY', input.isTable ? 'projection' : 'PARTITION BY'] as const
  const step = random.pick(steps)
  const key = step === 'projection' ? input.key.map(selected) : [...new Set(some(2))]
  const values = operands.map((operand) => {
    if (step === 'GROUP BY') return aggregateOf(random, operand, input.isTable)
    const value = random.chance(0.3) ? functionOf(random, operand, scope, input.isTable) : operand
    return { ...value, ...differently(sql`AS_VALUE(${value})`, value) }
  })
  const columns = [...key, ...values].map(({ type }, index) => ({ name: `C${index}`, type }))
  const list = [...key, ...values].map((each, index) => sql`${each} AS C${index}`)
  const clause = {
    projection: sql``,
    'GROUP BY': sql` GROUP BY ${key}`,
    'PARTITION BY': differently(sql` PARTITION BY ${key}`, sql``),
  }[step]
  const query = sql`SELECT ${list} FROM ${input.name} AS I${clause}`
  const isTable = input.isTable || step === 'GROUP BY'
  const [keyColumns, valueColumns] = [columns.slice(0, key.length), columns.slice(key.length)]
  const unfitConditions: string[] = []
  const formatOf = (side: readonly Column[], isKey: boolean): string => {
    const names = side.map(({ type }) => type.name)
    const format = name === 'RESULT' ? 'JSON' : pickFormat(random, names)
    const conditions = side.flatMap(
      (column) => unfitConditionOf(format, column, isKey, isTable) ?? [],
    )
    // Whether a table ever has such a row depends on when it commits.
    if (isTable && conditions.length > 0) return formatOf(side, isKey)
    unfitConditions.push(...conditions)
    return format
  }
  const [keyFormat, valueFormat] = [formatOf(keyColumns, true), formatOf(valueColumns, false)]
  const checks = unfitConditions.map(
    (condition) =>
      `; SELECT ERROR('Out of Range Error: ${condition}') FROM ${name} WHERE ${condition}`,
  )
  const formats = `KEY_FORMAT = '${keyFormat}', VALUE_FORMAT = '${valueFormat}'`
  return {
    name,
    isTable,
    key: keyColumns,
    values: valueColumns,
    statement: differently(
      sql`CREATE ${isTable ? 'TABLE' : 'STREAM'} ${name} WITH (${formats}) AS ${query}`,
      sql`CREATE TABLE ${name} AS ${query}${checks.join('')}`,
    ),
    features: [step, key.length > 0 ? `${keyFormat} keys` : [], `${valueFormat} values`].flat(),
  }
}

/** The values for which a format has no bytes. A query must stop at them. */
function unfitConditionOf(
  format: string,
  { name, type }: Column,
  isKey: boolean,
  isTable: boolean,
) {
  if (format === 'JSON_SR' && type === types.double) return `NOT ISFINITE(${name})`
  const lacksNull = format === 'KAFKA' && (!isKey || (isTable && type === types.bytes))
  return lacksNull ? `${name} IS NULL` : undefined
}

/** DuckDB sums doubles in no defined order, and no decimals beyond 38 digits. */
function aggregateOf(random: SeededRandom, operand: Selected, isOfTable: boolean): Selected {
  const { type } = operand
  const distinct = sql`COUNT(DISTINCT ${operand})`
  const forms: Selected[] = [
    { ...sql`COUNT(${operand})`, type: types.bigint },
    { ...distinct, type: types.bigint },
  ]
  if (!isOfTable)
    forms.push({ ...differently(sql`COUNT_DISTINCT(${operand})`, distinct), type: types.bigint })
  if (type !== types.boolean)
    forms.push(...['MIN', 'MAX'].map((name) => ({ ...sql`${name}(${operand})`, type })))
  const sum = sql`SUM(${operand})`
  if (type === types.int)
    forms.push({ ...differently(sum, sql`${sum}::BIGINT`), type: types.bigint })
  if ([types.bigint, types.price, types.wide].includes(type))
    forms.push({ ...sum, type: decimal }, { ...sum, type: decimal })
  return random.pick(forms)
}

/** A table's rows have earlier versions that DuckDB never sees, so nothing may fail for them. */
function functionOf(
  random: SeededRandom,
  a: Selected,
  scope: readonly Selected[],
  isOfTable: boolean,
): Selected {
  const { type } = a
  const b = random.pick(scope.filter((other) => other.type === type))
  const same = (...forms: Sql[]) => forms.map((form) => ({ ...form, type }))
  const cast = (to: Type) => {
    // The standard leaves open whether a fraction is rounded. Naru cuts it off, as Flink does.
    const isCut = type.name.startsWith('DECIMAL') && (to === types.int || to === types.bigint)
    const batch = sql`CAST(${isCut ? sql`TRUNC(${a})` : a} AS ${to.batch ?? to.name})`
    return { ...differently(sql`CAST(${a} AS ${to.name})`, batch), type: to }
  }
  // Naru follows IEEE 754, by which no comparison with NaN is true. DuckDB orders it last.
  const compared = (operator: string) => {
    const plain = sql`(${a} ${operator} ${b})`
    const ieee = sql`(${plain} AND NOT (ISNAN(${a})::INT + ISNAN(${b})::INT > 0))`
    return type === types.double ? differently(plain, ieee) : plain
  }
  const nullIf = sql`CASE WHEN ${compared('=')} THEN NULL ELSE ${a} END`
  const forms: Selected[] = [
    ...same(sql`COALESCE(${a}, ${b})`, differently(sql`NULLIF(${a}, ${b})`, nullIf)),
    { ...compared('='), type: types.boolean },
  ]
  const fallible: Selected[] = []
  if (type !== types.boolean) forms.push({ ...compared('<'), type: types.boolean })
  if (type === types.int || type === types.bigint) {
    forms.push(cast(types.string), cast(types.double), cast(types.whole))
    fallible.push(...same(sql`(${a} + ${b})`, sql`(${a} - ${b})`, sql`(${a} * ${b})`))
    fallible.push(...same(sql`(-${a})`, sql`ABS(${a})`))
  }
  if (type.kind === 'exact' && type !== decimal)
    fallible.push(cast(types.int), cast(types.bigint), cast(types.price))
  if (type === types.price) forms.push({ ...sql`(${a} * ${b})`, type: decimal })
  if (type === types.price || type === types.wide)
    forms.push({ ...sql`(${a} + ${b})`, type: decimal }, cast(types.string))
  if (type === types.string) {
    forms.push(...same(sql`(${a} || ${b})`, sql`SUBSTRING(${a}, 2, 1)`))
    forms.push({ ...differently(sql`LENGTH(${a})`, sql`LENGTH(${a})::INT`), type: types.int })
  }
  if (type.kind === 'timestamp') forms.push(cast(types.date))
  if (type.kind === 'date') forms.push(cast(types.timestamp))
  return random.pick(isOfTable ? forms : [...forms, ...fallible])
}
