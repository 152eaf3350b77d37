import { SchemaError } from '../errors.ts'
import type { Schema } from './types.ts'

/** A schema has rules that its writers must run, and these serdes run none. */
export class UnsupportedRulesError extends SchemaError {}

/** A schema has rules that its readers must run. The record is valid, so it must not be skipped. */
export class ReadRulesError extends SchemaError {}

const howToSkip =
  'or skip them with skipRules (--skip-rules in the CLI, rule.executors._default_.disabled=true in a service)'

/** The error for a write with this schema, if it has rules that Confluent's serializers run. */
export function writeRulesError(id: number, schema: Schema): SchemaError | undefined {
  const rules = rulesExcept('READ', schema)
  if (rules === '') return undefined
  return new UnsupportedRulesError(
    `Schema ${id} has write rules that this serializer cannot run: ${rules}. Write with a client that runs them, ${howToSkip}`,
  )
}

/** The error for a read with this schema, if it has rules that Confluent's deserializers run. */
export function readRulesError(id: number, schema: Schema): SchemaError | undefined {
  const rules = rulesExcept('WRITE', schema)
  if (rules === '') return undefined
  return new ReadRulesError(
    `Schema ${id} has read rules that this deserializer cannot run: ${rules}. Read with a client that runs them, ${howToSkip}`,
  )
}

function rulesExcept(otherMode: 'READ' | 'WRITE', { ruleSet }: Schema): string {
  const { domainRules, encodingRules, enableAt } = ruleSet ?? {}
  if (enableAt === 'GATEWAY' || enableAt === 'SERVER' || enableAt === 'NONE') return ''
  return [...(domainRules ?? []), ...(encodingRules ?? [])]
    .filter(({ disabled, mode }) => !disabled && mode !== otherMode)
    .map(({ name, type }) => `${name} (${type})`)
    .join(', ')
    .slice(0, 500)
}
