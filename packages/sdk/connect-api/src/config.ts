import type { ConfigKey } from '@naru/model'

export interface ConnectorKey extends Omit<ConfigKey, 'name' | 'effect' | 'type' | 'default'> {
  /** A `password` is a string that is redacted from responses, statuses and logs. */
  readonly type: ConfigKey['type'] | 'password'
  /** A key without a default is required. */
  readonly default?: string
  /** Other names of this key, such as those of a second Java connector. */
  readonly aliases?: readonly string[]
}

export type ConfigKeys = Readonly<Record<string, ConnectorKey>>

type ValueOf<Key> = Key extends { type: 'boolean' }
  ? boolean
  : Key extends { type: 'list' }
    ? readonly string[]
    : Key extends { type: 'string' | 'password' }
      ? Key extends { oneOf: readonly (infer Choice)[] }
        ? Choice
        : string
      : Key extends { type: 'short' | 'int' | 'long' | 'double' }
        ? number
        : unknown

/** The validated values of `Keys`, with defaults applied and secrets resolved. */
export type ConfigOf<Keys> = { readonly [Name in keyof Keys]: ValueOf<Keys[Name]> }

export interface ConfigProblem {
  readonly key: string
  readonly message: string
}
