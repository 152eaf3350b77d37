import type { ServiceKeys } from '@naru/service-kit'

export const proxyKeys = {
  'schema.registry.url': {
    type: 'string',
    default: '',
    format: { pattern: /^(https?:\/\/.+)?$/, description: 'comma-separated HTTP URLs' },
    documentation: 'Required for the Avro, JSON Schema and Protobuf formats.',
  },
  'advertised.listeners': {
    type: 'string',
    default: '',
    format: { pattern: /^(https?:\/\/[^,]*[^,/])?$/, description: 'one URL without a final slash' },
    documentation: 'The base of URLs in responses. Defaults to `host.name` or the Host header.',
  },
  'consumer.instance.timeout.ms': {
    type: 'int',
    default: '5m',
    min: 1,
    documentation: 'A consumer instance without requests is deleted after this time.',
  },
  'consumer.request.timeout.ms': {
    type: 'int',
    default: '1s',
    min: 0,
    documentation: 'The default time to wait for records.',
  },
  'consumer.request.max.bytes': {
    type: 'int',
    default: '4MiB',
    min: 1,
    documentation: 'The maximum size of the records in a response, except for the first.',
  },
  'consumer.isolation.level': {
    type: 'string',
    default: 'read_committed',
    oneOf: ['read_committed', 'read_uncommitted'],
    documentation: 'Whether consumers and streams hide open and aborted transactions.',
  },
  'max.consumers': {
    type: 'int',
    default: '200',
    min: 0,
    documentation: 'Further consumer instances get status 429.',
  },
  'max.streams': {
    type: 'int',
    default: '200',
    min: 0,
    documentation: 'Further event streams get status 429.',
  },
  'stream.heartbeat.ms': {
    type: 'int',
    default: '15s',
    min: 1,
    documentation: 'How often an event stream sends a heartbeat and looks for new partitions.',
  },
  'max.in.flight.bytes': {
    type: 'long',
    default: '128MiB',
    min: 1 << 20,
    documentation: 'Budget for the records in flight in both directions.',
  },
  'idempotency.topic': {
    type: 'string',
    default: '_idempotency_keys',
    documentation: 'The topic in which requests claim their keys. Created on first use.',
  },
} as const satisfies ServiceKeys
