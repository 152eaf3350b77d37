import {
  type ConfigKey,
  type ConfigValuesOf,
  namesOf,
  nearestName,
  resolveSettings,
  type Setting,
} from '@naru/model'

/** The type, default, limits and documentation of a config key. */
export interface ConnectorKey extends Omit<ConfigKey, 'name' | 'effect' | 'type' | 'default'> {
  /** A `password` is a string that is redacted from responses, statuses and logs. */
  readonly type: ConfigKey['type'] | 'password'
  /** A key without a default is required. */
  readonly default?: string
  /** Other names of this key, such as those of a second Java connector. */
  readonly aliases?: readonly string[]
}

/** The config keys of a connector, by name. */
export type ConfigKeys = Readonly<Record<string, ConnectorKey>>

/** The validated values of `Keys`, with defaults applied and secrets resolved. */
export type ConfigOf<Keys> = ConfigValuesOf<Keys>

/** Why the value of a config key is rejected. */
export interface ConfigProblem {
  readonly key: string
  readonly message: string
}

/** A config as the user wrote it. */
export type RawConfig = Readonly<Record<string, string>>

export interface ParsedConfig<Keys> {
  /** Complete only if there are no problems. */
  readonly config: ConfigOf<Keys>
  readonly problems: readonly ConfigProblem[]
}

/**
 * Validates and types the entries of `raw` that `keys` defines, and ignores the others. A missing
 * or invalid value, or aliases that disagree, yield a problem instead of an exception. An empty
 * string counts as missing for a required key.
 */
export function parseConfig<Keys extends ConfigKeys>(
  keys: Keys,
  raw: RawConfig,
): ParsedConfig<Keys> {
  const settings: Setting[] = []
  const messages = new Map<string | undefined, string>()
  for (const [name, key] of Object.entries(keys)) {
    const [given, ...others] = namesOf(name, key).filter((each) => Object.hasOwn(raw, each))
    if (given === undefined) continue
    const value = raw[given] ?? key.default ?? ''
    const conflict = others.find((other) => raw[other] !== raw[given])
    if (conflict !== undefined) messages.set(name, `${given} and ${conflict} must not differ`)
    settings.push({ name: given, value, where: 'connector config' })
  }
  const { values, problems } = resolveSettings(keys, settings, { keepsPasswords: true })
  for (const { key, message } of problems) if (!messages.has(key)) messages.set(key, message)
  return {
    config: values,
    problems: Object.keys(keys).flatMap((key) => {
      const message = messages.get(key)
      return message === undefined ? [] : { key, message }
    }),
  }
}

/** Returns a problem for each of `names` that is neither a key nor an alias, in input order. */
export function unknownKeys(keys: ConfigKeys, names: readonly string[]): ConfigProblem[] {
  const known = new Set(Object.entries(keys).flatMap(([name, key]) => namesOf(name, key)))
  return names
    .filter((name) => !known.has(name))
    .map((name) => {
      const nearest = nearestName(name, known, 2)
      const suggestion = nearest === undefined ? '' : `; did you mean ${nearest}?`
      return { key: name, message: `Unsupported option ${name}${suggestion}` }
    })
}
