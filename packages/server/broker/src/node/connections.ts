/** The security and the inter-broker network of a broker, which are loaded only if needed. */
import { type MessageNetwork, RateLimitedAuditLog } from '@naru/base'
import { systemClock, systemRandom } from '@naru/platform'
import { formatAddress } from '../config/addresses.ts'
import type { BrokerConfig } from '../config/config.ts'
import type { BrokerOptions } from '../context.ts'
import { SecretWatch } from '../security/secret-watch.ts'
import { type BrokerSecurity, noSecurity } from '../security/security.ts'

/** The result owns `secrets`, which the caller starts if the keys are to be reloaded. */
export async function createSecurity(
  { config, logger }: Pick<BrokerOptions, 'config' | 'logger'>,
  secrets = new SecretWatch({ config, logger, clock: systemClock }),
): Promise<BrokerSecurity> {
  logPorts({ config, logger })
  const watched = { secrets, [Symbol.dispose]: () => secrets[Symbol.dispose]() }
  if (config.security.listeners.size === 0) return { ...noSecurity, ...watched }
  const { openSecurity } = await import('../security/open-security.ts')
  const audit = new RateLimitedAuditLog(logger.child('audit'), systemClock)
  const ports = { audit, secrets, clock: systemClock, random: systemRandom }
  return { ...(await openSecurity({ config, logger, ...ports })), ...watched }
}

function logPorts({ config, logger }: Pick<BrokerOptions, 'config' | 'logger'>): void {
  for (const { name, api, address, protocol, source } of config.security.ports) {
    const { clientAuth = 'none', mechanisms = [] } = config.security.listeners.get(name) ?? {}
    const port = { listener: name, api, address: formatAddress(address) }
    logger.info('port-security', { ...port, protocol, clientAuth, mechanisms, settingsOf: source })
  }
}

export async function createNetwork(
  config: BrokerConfig,
  security: BrokerSecurity,
): Promise<MessageNetwork> {
  const { createGrpcNetwork } = await import('@naru/rpc')
  return createGrpcNetwork(systemClock, security.of(config.security.controller))
}
