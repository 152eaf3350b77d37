import { check } from '../analyzer/checker.ts'
import { columnsOf, Scope, type ScopeColumn } from '../analyzer/scope.ts'
import { describe } from '../analyzer/typed.ts'
import { assign, checkFields } from '../analyzer/unify.ts'
import type { Catalog } from '../catalog/catalog.ts'
import { currentDecisions } from '../catalog/decisions.ts'
import { SqlError } from '../errors.ts'
import { compile, evaluateAll } from '../expressions/compile.ts'
import { serializeRow } from '../formats/row-serde.ts'
import type { Expression, StatementOf } from '../parser/ast.ts'
import { checkPlacement } from '../plan/rules.ts'
import { semanticsOf } from '../semantics.ts'
import type { QueryRuntime } from './compile-query.ts'
import { findWritable } from './insert-select.ts'

export interface RecordToProduce {
  readonly topic: string
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly timestamp: number
}

type InsertedRow = StatementOf<'insertValues'> & { readonly values: readonly Expression[] }

/** Evaluates and serializes `INSERT INTO ... VALUES`, which may register the topic's schemas. */
export async function insertedRecords(
  statement: StatementOf<'insertValues'>,
  catalog: Catalog,
  runtime: Omit<QueryRuntime, 'log'>,
): Promise<RecordToProduce[]> {
  const records: RecordToProduce[] = []
  for (const values of statement.rows)
    records.push(await insertedRecord({ ...statement, values }, catalog, runtime))
  return records
}

async function insertedRecord(
  statement: InsertedRow,
  catalog: Catalog,
  runtime: Omit<QueryRuntime, 'log'>,
): Promise<RecordToProduce> {
  const { at } = statement.target
  const target = findWritable(catalog, statement.target)
  if (target.window !== undefined) {
    throw new SqlError(
      'INVALID_WINDOW',
      `Cannot insert values into ${target.name}, which is windowed`,
      { at },
    )
  }
  const columns = targetColumns(statement, new Scope(columnsOf(target, target.name)))
  const options = {
    ...catalog,
    functions: runtime.functions,
    semantics: semanticsOf(runtime.properties),
    decisions: currentDecisions,
    scope: new Scope([]),
  }
  const evaluators = statement.values.map((expression, index) => {
    const { name, type } = columns[index] as ScopeColumn
    const given = checkPlacement('VALUES', check(expression, options))
    const converted = assign(given, type)
    if (converted === undefined) {
      checkFields(given.type, type, name, expression.at)
      const message = `Column ${name} is ${type.kind}, got ${describe(given)}`
      throw new SqlError('TYPE_MISMATCH', message, {
        at: expression.at,
        hint: 'Use CAST to convert it.',
      })
    }
    const onError = (error: unknown) => {
      throw new SqlError('INVALID_VALUE', (error as Error).message, { at: expression.at })
    }
    return compile(converted, { ...runtime, onError })
  })
  const row = evaluateAll(evaluators, [])
  const values = new Map(columns.map(({ name }, index) => [name, row[index] ?? null]))
  const missing = target.columns.find(
    ({ name, role }) => role === 'key' && (values.get(name) ?? null) === null,
  )
  if (missing !== undefined && target.kind === 'TABLE') {
    throw new SqlError('INVALID_KEY', `The primary key ${missing.name} requires a value`, { at })
  }
  const timestamp = Number(values.get('ROWTIME') ?? runtime.now())
  if (timestamp < 0 || !Number.isSafeInteger(timestamp)) {
    const message = `ROWTIME must be between 0 and ${Number.MAX_SAFE_INTEGER}, got ${values.get('ROWTIME')}`
    throw new SqlError('INVALID_VALUE', message, { at })
  }
  return {
    ...(await serializeRow(target, values, runtime.registry)),
    topic: target.topic,
    timestamp,
  }
}

function targetColumns({ columns: written, values, at }: InsertedRow, scope: Scope): ScopeColumn[] {
  const withRole = (...roles: string[]) => scope.columns.filter(({ role }) => roles.includes(role))
  const all = [...withRole('key'), ...withRole('value', 'header')]
  const implied = all.length === values.length ? all : all.filter(({ role }) => role !== 'header')
  const names = written.length > 0 ? written : implied.map(({ name }) => ({ name, at }))
  const columns = names.map((name, index) => {
    const column = scope.find({ ...name, kind: 'column', source: undefined, operands: [] })
    if (names.findIndex((other) => other.name === name.name) < index) {
      throw new SqlError('DUPLICATE_NAME', `Duplicate column name ${name.name}`, { at: name.at })
    }
    if (column.role !== 'key' && column.role !== 'value' && column.name !== 'ROWTIME') {
      const code = column.role === 'header' ? 'INVALID_HEADER_COLUMN' : 'RESERVED_NAME'
      throw new SqlError(code, `Cannot insert into the ${column.role} column ${name.name}`, {
        at: name.at,
      })
    }
    return column
  })

  if (columns.length === values.length) return columns
  const message = `Expected ${columns.length} values, for ${columns.map(({ name }) => name).join(', ')}, got ${values.length}`
  throw new SqlError('SCHEMA_MISMATCH', message, { at })
}
