/** Decides whether an entry that nothing reads is an error or a warning. */
import type { ConfigKeys, ConfigProblem, RawConfig } from '@naru/connect-api'
import { namesOf, unknownKeys } from '@naru/connect-api/internal'
import { javaRenames } from './java-keys.ts'

export interface Findings {
  readonly problems: readonly ConfigProblem[]
  readonly warnings: readonly ConfigProblem[]
}

export interface Scope {
  /** The keys that are defined, with their prefix. */
  readonly keys: ConfigKeys
  readonly prefix?: string
  /** Entries of java-keys.ts. If undefined, every unknown key is an error. */
  readonly javaKeys: readonly string[] | undefined
}

/** Checks the entries of `config` that have one of `names`. */
export function checkUnused(config: RawConfig, names: readonly string[], scope: Scope): Findings {
  const { keys, prefix = '', javaKeys } = scope
  const problems: ConfigProblem[] = []
  const warnings = acceptedKeys(keys, names)
  for (const problem of unknownKeys(keys, names)) {
    const { key, message } = problem
    const suggestion = message.slice(`Unsupported option ${key}`.length)
    const value = config[key]?.trim().toLowerCase() ?? ''
    const entry = javaKeys?.find((each) => matches(each.split('=')[0], key.slice(prefix.length)))
    const harmless = entry?.split('=')[1]?.toLowerCase().split('|') ?? []
    if (javaKeys === undefined) problems.push(problem)
    else if (entry === undefined) warnings.push({ key, message: `${key} is ignored${suggestion}` })
    else if (value === '' || harmless.includes('*') || harmless.includes(value)) {
      warnings.push({ key, message: `${key} is ignored` })
    } else problems.push({ key, message: `Unsupported option ${key}` })
  }
  return { problems, warnings }
}

function acceptedKeys(keys: ConfigKeys, names: readonly string[]): ConfigProblem[] {
  return Object.entries(keys).flatMap(([name, definition]) => {
    if (definition.effect !== 'accepted') return []
    const isNamed = (key: string) => namesOf(name, definition).some((each) => matches(each, key))
    return names
      .filter((key) => isNamed(key) && (key === name || !Object.hasOwn(keys, key)))
      .map((key) => ({ key, message: `${key} is ignored. ${definition.documentation}` }))
  })
}

/** Matches without backtracking, because the name is hostile. */
function matches(pattern = '', name: string): boolean {
  const [first = '', ...others] = pattern.split('*')
  const last = others.pop()
  if (last === undefined || !name.startsWith(first)) return name === pattern
  let at = first.length
  for (const part of others) {
    const found = name.indexOf(part, at)
    if (found < 0) return false
    at = found + part.length
  }
  return name.length - last.length >= at && name.endsWith(last)
}

/** Removes the entries of a Debezium connector that a newer key overrides. */
export function withoutSuperseded(config: RawConfig) {
  const isDebezium = config['connector.class']?.trim().startsWith('io.debezium.') === true
  const superseded = Object.entries(isDebezium ? javaRenames : {}).filter(
    ([old, key]) => config[old] !== undefined && config[key] && config[old] !== config[key],
  )
  const kept = Object.entries(config).filter(([key]) => !superseded.some(([old]) => old === key))
  return {
    config: Object.fromEntries(kept) as RawConfig,
    warnings: superseded.map(([key, name]) => ({
      key,
      message: `${key} is ignored, because ${name} is set`,
    })),
  }
}
