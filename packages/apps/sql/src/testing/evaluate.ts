import { check } from '../analyzer/checker.ts'
import { Scope } from '../analyzer/scope.ts'
import { currentDecisions } from '../catalog/decisions.ts'
import { compile } from '../expressions/compile.ts'
import { builtInFunctions as functions } from '../functions/built-in.ts'
import type { Expression, StatementOf } from '../parser/ast.ts'
import { parseStatement } from '../parser/parse.ts'
import { formatJson } from '../types/json-text.ts'

/** The result of a constant expression as JSON, or its first error. */
export function evaluate(text: string): string {
  const { rows } = parseStatement(`INSERT INTO t VALUES (${text})`) as StatementOf<'insertValues'>
  const typed = check(rows[0]?.[0] as Expression, {
    functions,
    types: new Map(),
    semantics: 'standard',
    decisions: currentDecisions,
    scope: new Scope([]),
  })
  const errors: unknown[] = []
  const context = {
    properties: {},
    now: () => 86_400_001,
    onError: (error: unknown) => errors.push(error),
  }
  const value = compile(typed, context)([])
  return errors.length > 0 ? String(errors[0]) : formatJson(value, typed.type)
}
