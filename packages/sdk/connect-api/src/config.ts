import {
  type ConfigKey,
  type ConfigValuesOf,
  nearestName,
  typedValue,
  validateConfigValue,
} from '@naru/model'

export interface ConnectorKey extends Omit<ConfigKey, 'name' | 'effect' | 'type' | 'default'> {
  /** A `password` is a string that is redacted from responses, statuses and logs. */
  readonly type: ConfigKey['type'] | 'password'
  /** A key without a default is required. */
  readonly default?: string
  /** Other names of this key, such as those of a second Java connector. */
  readonly aliases?: readonly string[]
}

export type ConfigKeys = Readonly<Record<string, ConnectorKey>>

/** The validated values of `Keys`, with defaults applied and secrets resolved. */
export type ConfigOf<Keys> = ConfigValuesOf<Keys>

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
  const config: Record<string, unknown> = {}
  const problems: ConfigProblem[] = []
  for (const [name, key] of Object.entries(keys)) {
    const [given = name, ...others] = namesOf(name, key).filter((each) => Object.hasOwn(raw, each))
    const conflict = others.find((other) => raw[other] !== raw[given])
    const { value, problem } = parseValue(given, key, raw[given] ?? key.default)
    if (conflict !== undefined) {
      problems.push({ key: name, message: `${given} and ${conflict} must not differ` })
    } else if (problem !== undefined) problems.push({ key: name, message: problem })
    else config[name] = value
  }
  return { config: config as ConfigOf<Keys>, problems }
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

/** The name of a key, followed by its aliases. */
export function namesOf(name: string, { aliases = [] }: ConnectorKey): string[] {
  return [name, ...aliases]
}

function parseValue(
  name: string,
  key: ConnectorKey,
  text: string | undefined,
): { value?: unknown; problem?: string } {
  if (text === undefined || (text === '' && key.default === undefined)) {
    return { problem: `Missing required configuration "${name}"` }
  }
  const { type } = key
  // Validation would trim the secret, and quote it in its message.
  if (type === 'password') return { value: text }
  const definition: ConfigKey = { ...key, name, type, default: '', effect: 'supported' }
  const { value, problem } = validateConfigValue(definition, text)
  return value === undefined ? { problem } : { value: typedValue(definition, value) }
}
