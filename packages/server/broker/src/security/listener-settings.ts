/** Parses the settings of a secured listener that have a syntax of their own. */
import { parseMappingRules } from '@naru/authenticator'
import { type ForwardingLogin, loadLoginParser } from '@naru/grpc-api'
import { listOf } from '@naru/model'
import { jaasFormat, parseJaas } from '@naru/sasl'
import { invalidSetting } from '../config/addresses.ts'
import type { BrokerConfig } from '../config/config.ts'
import type { SecuredListener } from '../config/listener-security.ts'

const tlsVersions = ['TLSv1.2', 'TLSv1.3'] as const

export function tlsVersionsOf({ setting }: SecuredListener) {
  const enabled = setting('ssl.enabled.protocols')
  const versions = tlsVersions.filter((version) => listOf(enabled.text).includes(version))
  if (versions.length > 0) return versions
  const message = `${enabled.name} must include ${tlsVersions.join(' or ')}, got ${enabled.text}`
  throw invalidSetting(enabled, message)
}

export function mappingRulesOf({ setting }: SecuredListener) {
  const rules = setting('ssl.principal.mapping.rules')
  try {
    return parseMappingRules(rules.text)
  } catch (error) {
    throw invalidSetting(rules, `Cannot parse ${rules.name}: ${(error as Error).message}`)
  }
}

export function jaasOf({ setting }: SecuredListener, mechanism: string): Map<string, string> {
  const jaas = setting('sasl.jaas.config', mechanism)
  const options = jaas.text === '' ? new Map() : parseJaas(jaas.text)
  if (options !== undefined) return options
  throw invalidSetting(jaas, `${jaas.name} must have the form ${jaasFormat}`)
}

/** Only gRPC calls are forwarded, so a broker without them or without peers needs no login. */
export async function interBrokerLogin(config: BrokerConfig): Promise<ForwardingLogin | undefined> {
  const listener = config.security.listeners.get(config.interBrokerListener)
  if (!listener?.mechanisms.length || config.internal === undefined) return undefined
  const selected = listener.setting('sasl.mechanism.inter.broker.protocol')
  const wanted = selected.text.toUpperCase() || listener.mechanisms[0]
  const mechanism = listener.mechanisms.find((name) => name === wanted)
  if (mechanism === undefined) {
    const message = `${selected.name} must be enabled on listener ${listener.name}, got ${wanted}`
    throw invalidSetting(selected, message)
  }
  const jaas = listener.setting('sasl.jaas.config', mechanism)
  const endpoint = 'sasl.oauthbearer.token.endpoint.url'
  const parseLogin = await loadLoginParser()
  try {
    return parseLogin({
      'sasl.mechanism': mechanism,
      'sasl.jaas.config': jaas.text,
      [endpoint]: listener.setting(endpoint, mechanism).text,
    })
  } catch (error) {
    if (config.grpc === undefined) return undefined
    const key = `listener.name.${listener.name}.${mechanism}.sasl.jaas.config`.toLowerCase()
    const message = `Brokers cannot log in on listener ${listener.name}: ${(error as Error).message}`
    throw invalidSetting(jaas, message, `Set the credentials of the brokers in ${key}`)
  }
}
