import type { ServiceKeys } from '@naru/service-kit'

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

export const consoleKeys = {
  'schema.registry.url': serviceUrl('The schema registry.'),
  'connect.url': serviceUrl('A Connect worker.'),
  'mirror.url': serviceUrl('A mirror worker.'),
  'sql.url': serviceUrl('A SQL server.'),
  'allowed.hosts': {
    type: 'string',
    default: '',
    documentation:
      'Comma-separated names under which browsers may reach the console, besides `localhost`, `host.name` and IP addresses.',
  },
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
    documentation:
      'Open message browsers, timelines and SQL queries. Further ones get status 429. A user who has logged in may open half of them.',
  },
} as const satisfies ServiceKeys
