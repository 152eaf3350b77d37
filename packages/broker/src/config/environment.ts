/** Settings from environment variables, named as in the Apache, Confluent and Bitnami images. */
import type { Setting } from '@naru/model'
import { isBrokerKey, nearestBrokerKey } from './config.ts'

export interface EnvironmentSettings {
  /** In rising precedence: `KAFKA_*`, `KAFKA_CFG_*`, `NARU_*`. */
  readonly settings: readonly Setting[]
  /** Variables that set nothing, and why. */
  readonly withoutEffect: Readonly<Record<string, string>>
}

const prefixes = ['KAFKA', 'KAFKA_CFG', 'NARU']

/** What Kafka's image takes that is no key. */
const ofKafkaImage: readonly (readonly [RegExp, string])[] = [
  [/^(KAFKA_(KRAFT_)?)?CLUSTER_ID$/, 'a new cluster gives itself an id'],
  [/^KAFKA_(TOOLS_)?LOG4J_/, 'NARU_LOG_LEVEL says what is logged'],
  [/^KAFKA_((\w+_)?OPTS|JMX_\w+)$/, 'no Java runs here'],
]

/**
 * A prefix, then the key with `.` as `_`, `_` as `__` and `-` as `___`: `KAFKA_NODE_ID` and `NARU_NODE_ID` are node.id, `NARU_FLUSH` is
 * naru.flush. Other variables with such a prefix are no error: orchestrators set some.
 */
export function environmentSettings(
  environment: Readonly<Record<string, string | undefined>>,
): EnvironmentSettings {
  const settings = new Map(prefixes.map((prefix) => [prefix, [] as Setting[]]))
  const withoutEffect: Record<string, string> = {}
  for (const [variable, value] of Object.entries(environment)) {
    if (value === undefined || isServiceLink(variable, value)) continue
    const reason = ofKafkaImage.find(([pattern]) => pattern.test(variable))?.[1]
    const prefix = prefixes.findLast((each) => variable.startsWith(`${each}_`))
    if (reason !== undefined) withoutEffect[variable] = reason
    else if (prefix !== undefined) {
      const key = keyOf(variable.slice(prefix.length + 1))
      const name = [...(prefix === 'NARU' ? [`naru.${key}`] : []), key].find(isBrokerKey)
      if (name === undefined) withoutEffect[variable] = suggestion(prefix, key)
      else settings.get(prefix)?.push({ name, value, where: `environment variable ${variable}` })
    }
  }
  return { settings: [...settings.values()].flat(), withoutEffect }
}

/** Kubernetes sets these in every pod for each service of the namespace, such as `kafka-ssl`. */
function isServiceLink(variable: string, value: string): boolean {
  return (
    /_SERVICE_(HOST|PORT(_\w+)?)$/.test(variable) ||
    /_PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?$/.test(variable) ||
    (variable.endsWith('_PORT') && /^(tcp|udp|sctp):\/\//.test(value))
  )
}

function suggestion(prefix: string, key: string): string {
  const own = prefix === 'NARU' ? nearestBrokerKey(`naru.${key}`) : undefined
  const nearest = own?.startsWith('naru.') ? own.slice('naru.'.length) : nearestBrokerKey(key)
  if (nearest === undefined) return 'no such key'
  return `no such key; did you mean ${prefix}_${variableOf(nearest)}?`
}

function keyOf(variable: string): string {
  const characters = ['.', '_', '-']
  return variable.toLowerCase().replace(/_{1,3}/g, ({ length }) => characters[length - 1] as string)
}

function variableOf(key: string): string {
  const runs: Readonly<Record<string, string>> = { '.': '_', _: '__', '-': '___' }
  return key.replace(/[._-]/g, (character) => runs[character] as string).toUpperCase()
}
