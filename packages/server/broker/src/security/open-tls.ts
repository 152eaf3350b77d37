import { ListenerTls } from '@naru/authenticator'
import type { AuditLog, CertificateSubject } from '@naru/base'
import { KeyMaterialError } from '@naru/platform/tls'
import { invalidSetting } from '../config/addresses.ts'
import type { SecuredListener } from '../config/listener-security.ts'
import type { BrokerContext } from '../context.ts'
import { ciphersOf, configuredBrokers, listenerIn, mappingRulesOf } from './listener-settings.ts'
import type { SecretWatch } from './secret-watch.ts'

type Options = Pick<BrokerContext, 'config' | 'clock' | 'logger'> & {
  readonly audit: AuditLog
  readonly secrets: SecretWatch
}
/** The reader of keystores names its keys as plain strings. */
type ListenerKey = Parameters<SecuredListener['setting']>[0]

/** @throws ConfigError */
export function openTls(options: Options, listener: SecuredListener): ListenerTls {
  const tls = createTls(options, listener)
  const { keys } = tls
  // Only the internal listener's keys are needed to rejoin. Others are no worse after a restart.
  const isInternal = listener.name === options.config.security.controller
  options.secrets.add({
    keys,
    async checkRestart() {
      const problem =
        (await keys.checkFiles()) ?? (isInternal ? await keys.checkLoaded() : undefined)
      return problem && `Listener ${listener.name}: ${problem}`
    },
  })
  return tls
}

/** The address at which other brokers connect to the listener, if they do. */
function peerAddressOf(config: Options['config'], { name }: SecuredListener) {
  if (name === config.security.controller) return config.internal?.advertised
  const forwards = config.grpc !== undefined && !config.quorum.isStandalone
  if (!forwards || name !== config.interBrokerListener) return undefined
  return config.advertised.find(({ listener }) => listener === name)
}

function createTls({ config, clock, logger, audit, secrets }: Options, listener: SecuredListener) {
  const { name, api, clientAuth, setting } = listener
  const isInternal = api === 'internal'
  const mapSubject = mappingRulesOf(listener)
  const brokers = configuredBrokers(config)
  const isOtherBroker = ({ name, legacyName }: CertificateSubject) =>
    [name, legacyName].some((subject) => brokers.includes(`User:${mapSubject(subject) ?? ''}`))
  const ciphers = ciphersOf(listener)
  const checkHostname = setting('ssl.endpoint.identification.algorithm').text !== ''
  const acceptsSubject = isInternal && listener.mechanisms.length === 0 ? isOtherBroker : undefined
  const address = peerAddressOf(config, listener)
  try {
    return new ListenerTls({
      listener: name,
      settings: (key) =>
        listenerIn(secrets.config, listener).setting(key as ListenerKey).text || undefined,
      // Health probes have no certificate, so the HTTP listener enforces it per request.
      clientAuth: api === 'http' && clientAuth !== 'none' ? 'requested' : clientAuth,
      alpn: isInternal || api === 'grpc' ? 'h2' : undefined,
      ciphers,
      checkHostname,
      isOtherBroker: acceptsSubject,
      peers: address && {
        isMutual: clientAuth !== 'none',
        host: checkHostname ? address.host : undefined,
        acceptsSubject,
      },
      timeoutMs: config.get('naru.authentication.timeout.ms'),
      onRejected: (clientAddress, reason) =>
        audit.record(
          'login-failed',
          { clientAddress, listener: name },
          { mechanism: 'TLS', reason },
        ),
      clock,
      logger: logger.child('security'),
    })
  } catch (error) {
    const key = error instanceof KeyMaterialError ? error.setting : 'ssl.keystore.location'
    throw invalidSetting(
      setting(key as ListenerKey),
      `Listener ${name}: ${(error as Error).message}`,
    )
  }
}
