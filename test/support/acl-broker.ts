/** Brokers with an authorizer and PLAIN users, whose passwords are `NAME-secret`. */
import { type Acl, type AclOperation, type Client, connect, type SaslOptions } from '@naru/client'
import { clusterResourceName, standardAuthorizer } from '@naru/model'
import { ApacheKafka } from './apache-kafka.ts'
import { type SecuredBroker, startSecuredBroker } from './secured-broker.ts'

/** Always defined. */
export const superUser = 'root'

export function saslOf(username: string): SaslOptions {
  return { mechanism: 'PLAIN', username, password: `${username}-secret` }
}

export function basicAuth(user: string): { authorization: string } {
  return { authorization: `Basic ${btoa(`${user}:${user}-secret`)}` }
}

export function connectAs(
  user: string,
  bootstrap: string,
  options: Parameters<typeof connect>[1] = {},
): Promise<Client> {
  return connect(bootstrap, { sasl: saslOf(user), clientId: user, ...options })
}

/** The lines of a properties file for Java clients and for services. */
export function clientProperties(user: string): string[] {
  return [
    'security.protocol=SASL_PLAINTEXT',
    'sasl.mechanism=PLAIN',
    `sasl.jaas.config=${loginModule} username="${user}" password="${user}-secret";`,
  ]
}

export function allow(
  user: string,
  operation: AclOperation,
  resourceType: Acl['resourceType'],
  resourceName = clusterResourceName,
): Acl {
  const pattern = { resourceType, resourceName, patternType: 'LITERAL' } as const
  return { ...pattern, principal: `User:${user}`, host: '*', operation, permission: 'ALLOW' }
}

/** The gRPC and HTTP listeners use SASL_PLAINTEXT. Anonymous clients can use PLAINTEXT. */
export function startAclBroker(
  users: readonly string[],
  overrides: Readonly<Record<string, string>> = {},
): Promise<SecuredBroker> {
  return startSecuredBroker({
    listeners: 'SASL_PLAINTEXT://127.0.0.1:0,SASL_SSL://127.0.0.1:0,PLAINTEXT://127.0.0.1:0',
    'inter.broker.listener.name': 'SASL_PLAINTEXT',
    'naru.client.listener.name': 'SASL_PLAINTEXT',
    'sasl.mechanism.inter.broker.protocol': 'PLAIN',
    'ssl.client.auth': 'none',
    'sasl.jaas.config': jaasOf(users),
    'super.users': `User:${superUser}`,
    ...sharedSettings,
    ...overrides,
  })
}

/**
 * Starts Kafka with ACLs. Its controller listener has no authentication, so the anonymous user is a
 * super user too.
 */
export function startAclKafka(
  users: readonly string[],
  overrides: Readonly<Record<string, string | number>> = {},
): Promise<ApacheKafka> {
  const settings = {
    'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
    'inter.broker.listener.name': 'PLAINTEXT',
    'sasl.enabled.mechanisms': 'PLAIN',
    'sasl.mechanism.inter.broker.protocol': 'PLAIN',
    'listener.name.plaintext.plain.sasl.jaas.config': jaasOf(users),
    'super.users': `User:${superUser};User:ANONYMOUS`,
    ...sharedSettings,
    ...overrides,
  }
  return ApacheKafka.start(Object.entries(settings).map(([key, value]) => `${key}=${value}`))
}

const loginModule = 'org.apache.kafka.common.security.plain.PlainLoginModule required'
const sharedSettings = {
  'authorizer.class.name': standardAuthorizer,
  'group.initial.rebalance.delay.ms': '0',
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
  'transaction.state.log.replication.factor': '1',
  'transaction.state.log.min.isr': '1',
}

function jaasOf(users: readonly string[]): string {
  const entries = [superUser, ...users].map((user) => `user_${user}="${user}-secret"`)
  return `${loginModule} username="${superUser}" password="${superUser}-secret" ${entries.join(' ')};`
}
