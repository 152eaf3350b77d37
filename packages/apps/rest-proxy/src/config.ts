import { idempotencyKeysTopic } from '@naru/model'
import type { ServiceKeys } from '@naru/service-kit'

export const proxyKeys = {
  'schema.registry.url': {
    type: 'string',
    default: '',
    format: { pattern: /^(https?:\/\/.+)?$/, description: 'comma-separated HTTP URLs' },
    documentation: 'Comma-separated URLs. Required for the Avro, JSON Schema and Protobuf formats.',
  },
  'rule.executors._default_.disabled': {
    type: 'boolean',
    default: 'false',
    documentation:
      'Whether to write and read with a schema that has rules, without running them. Otherwise that fails.',
  },
  'advertised.listeners': {
    type: 'string',
    default: '',
    format: { pattern: /^(https?:\/\/[^,]*[^,/])?$/, description: 'one URL without a final slash' },
    documentation: 'The base of URLs in responses. Defaults to `host.name` or the Host header.',
  },
  'access.control.allow.origin': {
    type: 'string',
    default: '',
    format: {
      pattern: /^(\*|(https?:\/\/([\w.-]+|\[[\da-f:]+\])(:\d+)?( *, *|$))*)$/i,
      description: '* or comma-separated origins without a path, such as https://app.example.com',
    },
    documentation:
      'Comma-separated origins whose pages may call the proxy (CORS), or `*` for any, without credentials.',
  },
  'access.control.allow.methods': {
    type: 'string',
    default: 'GET,POST',
    format: { pattern: /^[a-z]+( *, *[a-z]+)*$/i, description: 'comma-separated HTTP methods' },
    documentation: 'The methods that those pages may use.',
  },
  'access.control.allow.headers': {
    type: 'string',
    default: 'Authorization,Content-Type,Idempotency-Key,Last-Event-ID',
    format: { pattern: /^[\w-]+( *, *[\w-]+)*$/, description: 'comma-separated header names' },
    documentation: 'The request headers that those pages may set.',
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
    documentation: 'The default `timeout` of a read, which is limited to 80% of `idle.timeout.ms`.',
  },
  'consumer.request.max.bytes': {
    type: 'int',
    default: '4MiB',
    min: 1,
    documentation: 'The default and largest `max_bytes` of a read. One record always fits.',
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
    documentation: 'How often an idle event stream sends a heartbeat.',
  },
  'max.in.flight.bytes': {
    type: 'long',
    default: '128MiB',
    min: 1 << 20,
    documentation: 'Budget for the records in flight in both directions.',
  },
  'max.idempotency.keys': {
    type: 'int',
    default: '50000',
    min: 1,
    documentation:
      'Distinct keys in two minutes, for each partition of `idempotency.topic`. Further ones get status 429. The default is what a partition retains.',
  },
  'idempotency.topic': {
    type: 'string',
    default: idempotencyKeysTopic,
    documentation:
      'The topic in which requests claim their keys. Created on first use. Must be the same on all proxies.',
  },
} as const satisfies ServiceKeys
