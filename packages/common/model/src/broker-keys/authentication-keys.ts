/** TLS and SASL. See docs/guides/SECURITY.md. */
import type { ConfigKey } from '../config-key.ts'

const int = { type: 'int', effect: 'supported' } as const
const long = { type: 'long', effect: 'supported' } as const
const list = { type: 'list', effect: 'supported' } as const
const string = { type: 'string', effect: 'supported', default: '' } as const
const password = { type: 'password', effect: 'supported', default: '' } as const

/**
 * Security keys that may be prefixed with `listener.name.NAME.` or `listener.name.NAME.MECHANISM.`.
 */
export const listenerSecurityKeys = [
  {
    name: 'ssl.keystore.location',
    ...string,
    documentation: 'PEM, PKCS#12 or JKS file with the private key and its certificate chain.',
  },
  {
    name: 'ssl.keystore.password',
    ...password,
    documentation: 'Password of a PKCS#12 or JKS keystore.',
  },
  { name: 'ssl.keystore.key', ...password, documentation: 'PEM private key, instead of a file.' },
  {
    name: 'ssl.keystore.certificate.chain',
    ...password,
    documentation: 'PEM certificates of `ssl.keystore.key`.',
  },
  {
    name: 'ssl.key.password',
    ...password,
    documentation:
      "Password of an encrypted PEM key, or of a JKS key if it differs from the keystore's.",
  },
  {
    name: 'ssl.truststore.location',
    ...string,
    documentation:
      'PEM, PKCS#12 or JKS file with the trusted certificate authorities. Required to verify client certificates.',
  },
  {
    name: 'ssl.truststore.password',
    ...password,
    documentation: 'Password of a PKCS#12 or JKS truststore.',
  },
  {
    name: 'ssl.truststore.certificates',
    ...password,
    documentation: 'Trusted PEM certificates, instead of a file.',
  },
  {
    name: 'ssl.client.auth',
    ...string,
    default: 'none',
    oneOf: ['required', 'requested', 'none'],
    isCaseInsensitive: true,
    documentation:
      'Whether clients present a certificate. A SASL_SSL listener uses only `listener.name.NAME.ssl.client.auth` (KIP-684).',
  },
  {
    name: 'ssl.enabled.protocols',
    ...list,
    default: 'TLSv1.2,TLSv1.3',
    documentation: 'TLS versions. Those before TLSv1.2 are never enabled.',
  },
  {
    name: 'ssl.cipher.suites',
    ...list,
    default: '',
    documentation:
      "The only cipher suites to use, by their IANA names. A TLS version for which no suite is listed is disabled. If empty, Node's defaults apply.",
  },
  {
    name: 'ssl.endpoint.identification.algorithm',
    ...string,
    default: 'https',
    isCaseInsensitive: true,
    format: { pattern: /^(https|)$/, description: 'https or empty' },
    documentation: 'If empty, the certificate of another broker need not name its host.',
  },
  {
    name: 'ssl.principal.mapping.rules',
    ...string,
    default: 'DEFAULT',
    documentation:
      'Rules that map the subject of a certificate to a user name: `RULE:pattern/replacement/[LU]` or `DEFAULT`. The first match applies.',
  },
  {
    name: 'sasl.enabled.mechanisms',
    ...list,
    default: '',
    documentation: 'Any of PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and OAUTHBEARER.',
  },
  {
    name: 'sasl.jaas.config',
    ...password,
    documentation:
      'Options of a mechanism: `user_NAME` defines a PLAIN user; `username` and `password` are the credentials with which this broker logs in to other brokers.',
  },
  {
    name: 'sasl.server.max.receive.size',
    ...int,
    default: '524288',
    min: 1024,
    documentation: 'Maximum request size before a login. Values above 64 KiB count as 64 KiB.',
  },
  {
    name: 'connections.max.reauth.ms',
    ...long,
    default: '0',
    min: 0,
    documentation:
      'Time after which a SASL connection must re-authenticate (KIP-368); 0 for no limit. The expiry of a token, and a changed or deleted password, always apply.',
  },
  {
    name: 'sasl.oauthbearer.jwks.endpoint.url',
    ...string,
    documentation: 'The `https:`, `http:` or `file:` URL of the keys that sign tokens.',
  },
  {
    name: 'sasl.oauthbearer.jwks.endpoint.refresh.ms',
    ...long,
    default: '3600000',
    min: 1,
    documentation: 'Age at which the keys are fetched again.',
  },
  {
    name: 'sasl.oauthbearer.expected.issuer',
    ...string,
    documentation: 'The `iss` claim of tokens. Required for OAUTHBEARER.',
  },
  {
    name: 'sasl.oauthbearer.expected.audience',
    ...list,
    default: '',
    documentation: 'The accepted `aud` claims. Required for OAUTHBEARER.',
  },
  {
    name: 'sasl.oauthbearer.sub.claim.name',
    ...string,
    default: 'sub',
    documentation: 'The claim that holds the user name.',
  },
  {
    name: 'naru.oauthbearer.groups.claims',
    ...list,
    default: '',
    documentation:
      'The claims that hold the groups of a user, such as `groups` or `realm_access.roles`. ACLs and `super.users` name a group as `Group:NAME`.',
  },
  {
    name: 'naru.oauthbearer.groups.delimiter',
    ...string,
    default: ',',
    documentation:
      'Separates the groups in a claim that is a string. `space` stands for a space. If empty, the string is one group.',
  },
  {
    name: 'sasl.oauthbearer.clock.skew.seconds',
    ...int,
    default: '30',
    min: 0,
    documentation:
      'Clock difference that is tolerated when the validity period of a token is checked.',
  },
  {
    name: 'sasl.oauthbearer.token.endpoint.url',
    ...string,
    documentation: 'Where this broker gets its token, if brokers log in with OAUTHBEARER.',
  },
] as const satisfies readonly ConfigKey[]

export const authenticationKeys = [
  ...listenerSecurityKeys,
  {
    name: 'security.inter.broker.protocol',
    ...string,
    default: 'PLAINTEXT',
    documentation: 'Names the inter-broker listener if `inter.broker.listener.name` is not set.',
  },
  {
    name: 'sasl.mechanism.inter.broker.protocol',
    ...string,
    documentation:
      'The mechanism with which brokers log in on the inter-broker listener. Defaults to the first mechanism that this listener enables.',
  },
  {
    name: 'sasl.mechanism.controller.protocol',
    ...string,
    documentation:
      'The mechanism whose `sasl.jaas.config` has the login of brokers on a SASL controller listener: PLAIN or SCRAM. Defaults to the first that is enabled.',
  },
  {
    name: 'config.providers',
    ...list,
    default: '',
    documentation:
      'The providers that resolve placeholders in other values (KIP-421), each with `config.providers.NAME.class`.',
  },
  {
    name: 'connection.failed.authentication.delay.ms',
    ...int,
    default: '100',
    min: 0,
    documentation: 'Delay of the response to a failed login.',
  },
  {
    name: 'naru.authentication.timeout.ms',
    ...int,
    default: '30000',
    min: 1,
    documentation: 'Time in which a new connection must complete TLS and SASL.',
  },
  {
    name: 'naru.ssl.reload.interval.ms',
    ...int,
    default: '5000',
    min: 1,
    documentation: 'Interval at which the files with keys and credentials are checked for changes.',
  },
  {
    name: 'naru.broker.principals',
    ...string,
    documentation:
      'Principals of the other brokers, separated by semicolons. Only they, and the principal of this broker, may join the quorum, replicate partitions, and forward requests on behalf of other users.',
  },
  {
    name: 'naru.bootstrap.users',
    ...password,
    documentation:
      'SCRAM users of a new cluster, as `name:password` entries separated by commas. Has no effect on an existing cluster.',
  },
] as const satisfies readonly ConfigKey[]
