import type { ServiceConfig, ServiceKeys } from '@naru/service-kit'

const serviceUrl = (documentation: string) =>
  ({
    type: 'string',
    default: '',
    format: {
      pattern: /^(https?:\/\/[^,@?#]*[^,@?#/])?$/,
      description: 'one URL without credentials or a final slash',
    },
    documentation,
  }) as const

/** Fits a URL, and the name of an environment variable. */
export const clusterNamePattern = /^[a-z\d]+(-[a-z\d]+)*$/

const text = (documentation: string) => ({ type: 'string', default: '', documentation }) as const

export const oidcKeys = {
  'oidc.issuer.url': text('The OpenID provider. Enables single sign-on.'),
  'oidc.client.id': text("The console's client id at the provider."),
  'oidc.client.secret': text('The client secret. Empty for a public client.'),
  'oidc.scope': {
    type: 'string',
    default: 'openid profile email',
    documentation: 'The scopes to request, separated by spaces.',
  },
  'oidc.authorization.parameters': text(
    'Further parameters of the authorization request, as a query string such as `audience=naru`.',
  ),
  'oidc.token.type': {
    type: 'string',
    default: 'access',
    oneOf: ['access', 'id'],
    documentation: 'The token that the cluster and the services receive. It must be a JWT.',
  },
  'password.login.enable': {
    type: 'boolean',
    default: 'true',
    documentation: 'Whether the console accepts passwords besides single sign-on.',
  },
} as const satisfies ServiceKeys

/** The console's keys that describe one cluster. */
export const clusterKeys = {
  'schema.registry.url': serviceUrl('The schema registry.'),
  'connect.url': serviceUrl('A Connect worker.'),
  'mirror.url': serviceUrl('A mirror worker.'),
  'sql.url': serviceUrl('A SQL server.'),
  'history.topic': {
    type: 'string',
    default: '_naru-console-history',
    format: { pattern: /^[\w.-]{0,249}$/, description: 'a topic name, or empty' },
    documentation:
      'The topic that keeps the trends that the charts show. If empty, a restart discards them.',
  },
  ...oidcKeys,
} as const satisfies ServiceKeys

export const consoleKeys = {
  'cluster.name': {
    type: 'string',
    default: 'default',
    format: { pattern: clusterNamePattern, description: 'lowercase letters, digits and hyphens' },
    documentation:
      'The name of the cluster at `bootstrap.servers`, in the switcher and in confirmations.',
  },
  ...clusterKeys,
  'public.url': serviceUrl(
    "The console's address in the browser, including a proxy's prefix. Required for single sign-on.",
  ),
  'session.secret': {
    type: 'string',
    default: '',
    format: { pattern: /^(.{32,})?$/, description: 'at least 32 characters' },
    documentation:
      'Encrypts login cookies; at least 32 characters. Default: random. Set it to share logins between instances and across restarts.',
  },
  'session.timeout.ms': {
    type: 'int',
    default: '8h',
    min: 1000,
    documentation: 'Time after which a user must log in again.',
  },
  'max.streams': {
    type: 'int',
    default: '32',
    min: 1,
    documentation: 'Open message browsers, timelines and SQL queries. Further ones get status 429.',
  },
} as const satisfies ServiceKeys

export type ConsoleConfig = ServiceConfig<typeof consoleKeys>
