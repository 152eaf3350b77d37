/** Turns settings into typed values, for the broker, the services and the connectors. */
import { type ConfigKey, listOf, type ValidatedValue, validateConfigValue } from './config-key.ts'
import type { Setting } from './properties.ts'

/** A key in a table of keys, which gives its name. */
export interface KeyDefinition extends Omit<ConfigKey, 'name' | 'effect' | 'default'> {
  /** A key without a default is required. A number or boolean with an empty one is optional. */
  readonly default?: string
  /** Other names of this key. An error names the key as the setting does. */
  readonly aliases?: readonly string[]
}

export type KeyDefinitions = Readonly<Record<string, KeyDefinition>>

/** The table of a constant list of keys. */
export type KeysByName<List extends readonly { readonly name: string }[]> = {
  readonly [Key in List[number] as Key['name']]: Key
}

/** The type of a key's values. A `long` beyond 2^53 is rounded. */
export type ConfigValueOf<Key> = Key extends { type: 'list' }
  ? readonly string[]
  : Key extends { type: 'string' | 'password' }
    ? Key extends { oneOf: readonly (infer Choice)[] }
      ? Choice
      : string
    : Key extends { type: 'boolean' }
      ? boolean | UnsetValueOf<Key>
      : Key extends { type: 'short' | 'int' | 'long' | 'double' }
        ? number | UnsetValueOf<Key>
        : unknown

type UnsetValueOf<Key> = Key extends { default: '' } ? undefined : never

export type ConfigValuesOf<Keys> = { readonly [Name in keyof Keys]: ConfigValueOf<Keys[Name]> }

export interface SettingProblem {
  /** The name of the key that the setting addresses, or undefined if there is none. */
  readonly key: string | undefined
  readonly setting: Setting
  readonly message: string
}

export interface ResolvedSettings<Keys> {
  /** Complete only if there are no problems. */
  readonly values: ConfigValuesOf<Keys>
  /** The last valid setting of each key that is set, with its canonical value. */
  readonly explicit: ReadonlyMap<string, Setting>
  /** In the order of the settings, followed by the required keys that are missing. */
  readonly problems: readonly SettingProblem[]
}

export interface ResolveOptions {
  /** Takes passwords as they are. Otherwise they are trimmed and limited in size, as all values. */
  readonly keepsPasswords?: boolean
}

/**
 * Validates every setting, and applies the defaults of the keys that have none. Later settings win.
 * An empty value counts as missing for a required key. Never throws: callers decide which problems
 * are fatal, and how to report them.
 */
export function resolveSettings<Keys extends KeyDefinitions>(
  keys: Keys,
  settings: readonly Setting[],
  options: ResolveOptions = {},
): ResolvedSettings<Keys> {
  const entries = Object.entries(keys)
  const byName = new Map(entries.flatMap((entry) => namesOf(...entry).map((name) => [name, entry])))
  const unset = new Map(entries)
  const values: Record<string, unknown> = {}
  const explicit = new Map<string, Setting>()
  const problems: SettingProblem[] = []
  const apply = (name: string, key: KeyDefinition, setting: Setting) => {
    const { value, problem } = validateSetting(key, setting, options)
    if (problem === undefined) values[name] = typedValue(key, value)
    else problems.push({ key: name, setting, message: problem })
    return value
  }
  for (const setting of settings) {
    const entry = byName.get(setting.name)
    if (entry === undefined) {
      problems.push({ key: undefined, setting, message: `Unknown key ${setting.name}` })
      continue
    }
    const [name, key] = entry
    unset.delete(name)
    const value = apply(name, key, setting)
    if (value !== undefined) explicit.set(name, { ...setting, name, value })
  }
  for (const [name, key] of unset) {
    if (key.default === '') values[name] = typedValue(key, '')
    else apply(name, key, { name, value: key.default ?? '', where: 'default' })
  }
  return { values: values as ConfigValuesOf<Keys>, explicit, problems }
}

/** The name of a key, followed by its aliases. */
export function namesOf(name: string, { aliases = [] }: KeyDefinition): string[] {
  return [name, ...aliases]
}

/** Converts a valid canonical value, or an empty default. */
export function typedValue<Key extends Pick<ConfigKey, 'type'>>(
  { type }: Key,
  value: string,
): ConfigValueOf<Key> {
  const convert = () => {
    if (type === 'string' || type === 'password') return value
    if (type === 'list') return listOf(value)
    if (value === '') return undefined
    return type === 'boolean' ? value === 'true' : Number(value)
  }
  return convert() as ConfigValueOf<Key>
}

function validateSetting(
  key: KeyDefinition,
  { name, value }: Setting,
  { keepsPasswords = false }: ResolveOptions,
): ValidatedValue {
  if (value === '' && key.default === undefined) {
    return { problem: `Missing required configuration "${name}"` }
  }
  if (key.type === 'password' && keepsPasswords) return { value }
  return validateConfigValue(
    { ...key, name, default: key.default ?? '', effect: 'supported' },
    value,
  )
}
