/** Settings from environment variables, named as in the Apache, Confluent and Bitnami images. */
import { isServiceLink, keyOfVariable, type Setting } from '@naru/model'
import { isBrokerKey, nearestBrokerKey } from './config.ts'

export interface EnvironmentSettings {
  /** In increasing precedence: `KAFKA_*`, `KAFKA_CFG_*`, `NARU_*`. */
  readonly settings: readonly Setting[]
  /** Ignored variables, each with the reason. */
  readonly ignored: Readonly<Record<string, string>>
}

const prefixes = ['KAFKA', 'KAFKA_CFG', 'NARU']

/** Variables of the Kafka image that do not map to a broker config. */
const nonConfigVariables: readonly (readonly [RegExp, string])[] = [
  [/^(KAFKA_(KRAFT_)?)?CLUSTER_ID$/, 'the cluster id is generated automatically'],
  [/^KAFKA_(TOOLS_)?LOG4J_/, 'use NARU_LOG_LEVEL to configure logging'],
  [/^KAFKA_((\w+_)?OPTS|JMX_\w+)$/, 'JVM options do not apply'],
]

/**
 * A variable name is a prefix followed by the key, with `.` as `_`, `_` as `__` and `-` as `___`:
 * `KAFKA_NODE_ID` and `NARU_NODE_ID` set node.id, `NARU_FLUSH` sets naru.flush. Unknown variables
 * with these prefixes are not errors, because orchestrators set some.
 */
export function environmentSettings(
  environment: Readonly<Record<string, string | undefined>>,
): EnvironmentSettings {
  const settings = new Map(prefixes.map((prefix) => [prefix, [] as Setting[]]))
  const ignored: Record<string, string> = {}
  for (const [variable, value] of Object.entries(environment)) {
    if (value === undefined || isServiceLink(variable, value)) continue
    const reason = nonConfigVariables.find(([pattern]) => pattern.test(variable))?.[1]
    const prefix = prefixes.findLast((candidate) => variable.startsWith(`${candidate}_`))
    if (reason !== undefined) ignored[variable] = reason
    else if (prefix !== undefined) {
      const key = keyOfVariable(variable.slice(prefix.length + 1))
      const name = [...(prefix === 'NARU' ? [`naru.${key}`] : []), key].find(isBrokerKey)
      if (name === undefined) ignored[variable] = suggestion(prefix, key)
      else settings.get(prefix)?.push({ name, value, where: `environment variable ${variable}` })
    }
  }
  return { settings: [...settings.values()].flat(), ignored }
}

function suggestion(prefix: string, key: string): string {
  const naruKey = prefix === 'NARU' ? nearestBrokerKey(`naru.${key}`) : undefined
  const nearest = naruKey?.startsWith('naru.')
    ? naruKey.slice('naru.'.length)
    : nearestBrokerKey(key)
  if (nearest === undefined) return 'no such key'
  return `no such key; did you mean ${prefix}_${variableOf(nearest)}?`
}

function variableOf(key: string): string {
  const escapes: Readonly<Record<string, string>> = { '.': '_', _: '__', '-': '___' }
  return key.replace(/[._-]/g, (character) => escapes[character] as string).toUpperCase()
}
