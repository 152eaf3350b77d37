/** The broker keys of tiered storage (KIP-405). */
import type { ConfigKey } from '../config-key.ts'
import { tieredTopicKeys } from './tiered-topic-keys.ts'

const int = { type: 'int', effect: 'supported' } as const
const long = { type: 'long', effect: 'supported' } as const
const boolean = { type: 'boolean', effect: 'supported' } as const
const string = { type: 'string', effect: 'supported', default: '' } as const
const password = { type: 'password', effect: 'supported', default: '' } as const
const quota = { ...long, default: '9223372036854775807', min: 1 } as const

export const copyQuotaKey = 'remote.log.manager.copy.max.bytes.per.second'
export const fetchQuotaKey = 'remote.log.manager.fetch.max.bytes.per.second'

export const remoteStorageKeys = [
  {
    name: 'remote.log.storage.system.enable',
    ...boolean,
    default: 'false',
    documentation:
      'Enables tiered storage in the store at `naru.remote.storage.url`. Set it on every broker.',
  },
  {
    name: 'naru.remote.storage.default.enable',
    ...boolean,
    default: 'false',
    documentation:
      'Whether a new topic gets `remote.storage.enable=true`, unless it sets that key or is compacted or internal. Existing topics do not change. Set it on every broker.',
  },
  {
    name: 'remote.log.manager.task.interval.ms',
    ...long,
    default: '1000',
    min: 1,
    documentation:
      'How often the leader of a tiered partition checks for records to upload. To spread its load, a broker that leads more than 1,000 tiered partitions adds a random delay of up to 1 ms per additional partition, and at most 30 s. If that delay exceeds an eighth of `naru.remote.upload.interval.ms`, an upload can be late by twice the excess.',
  },
  {
    name: copyQuotaKey,
    ...quota,
    documentation:
      'Maximum bytes per second of records that this broker uploads, including backups (KIP-956).',
  },
  {
    name: fetchQuotaKey,
    ...quota,
    documentation:
      'Maximum bytes per second of remote records that this broker returns to fetches (KIP-956).',
  },
  {
    name: 'naru.remote.storage.url',
    ...string,
    documentation:
      'The object store, as `s3://bucket/prefix` or `file:///directory`. The bucket or directory must exist. All brokers of a cluster use the same store, and no other cluster does.',
  },
  {
    name: 'naru.remote.storage.s3.endpoint',
    ...string,
    documentation: 'The `http:` or `https:` URL of an S3-compatible server. Empty for Amazon S3.',
  },
  {
    name: 'naru.remote.storage.s3.region',
    ...string,
    documentation:
      'Region of the bucket. Defaults to that of the AWS environment or profile, otherwise to `us-east-1`.',
  },
  {
    name: 'naru.remote.storage.s3.path.style.access.enabled',
    ...boolean,
    default: 'true',
    documentation:
      'Whether requests to `naru.remote.storage.s3.endpoint` name the bucket in the path instead of the host name.',
  },
  {
    name: 'naru.remote.storage.s3.access.key.id',
    ...password,
    documentation:
      'Access key of the store. If empty, the AWS credential chain applies: environment, profile, web identity, container or instance role.',
  },
  {
    name: 'naru.remote.storage.s3.secret.access.key',
    ...password,
    documentation: 'The secret of `naru.remote.storage.s3.access.key.id`.',
  },
  {
    name: 'naru.remote.storage.s3.encryption',
    ...string,
    format: {
      pattern: /^(sse-s3|sse-kms(:[!-~]+)?)?$/,
      description: 'sse-s3, sse-kms, or sse-kms:KEY',
    },
    documentation:
      "Server-side encryption of new objects: `sse-s3`, `sse-kms` with the key that AWS manages, or `sse-kms:KEY` with the id, alias or ARN of a key. If empty, the bucket's default applies.",
  },
  {
    name: 'naru.remote.storage.s3.storage.class',
    ...string,
    default: 'STANDARD',
    oneOf: ['STANDARD', 'STANDARD_IA', 'ONEZONE_IA', 'INTELLIGENT_TIERING', 'GLACIER_IR'],
    documentation:
      'Storage class of new segments of tiered topics whose size is at least 128 KiB and at least half of `naru.remote.storage.segment.bytes`. Archive classes are not allowed, because consumers could not read them.',
  },
  {
    name: 'naru.remote.storage.request.timeout.ms',
    ...int,
    default: '30000',
    min: 1,
    documentation: 'Deadline of a request to the object store, including its retries and its body.',
  },
  {
    name: 'naru.remote.storage.segment.bytes',
    ...int,
    default: '8388608',
    min: 1_024,
    max: 64 << 20,
    documentation:
      'Size at which the records of a partition are uploaded as one object. A broker holds up to four in memory.',
  },
  {
    name: 'naru.remote.storage.cache.bytes',
    ...long,
    default: '67108864',
    min: 1 << 20,
    documentation:
      'Memory for records that were read from the object store, of which each reader gets an equal share. It is part of `queued.max.request.bytes`, and at most half of that.',
  },
  {
    name: 'naru.remote.storage.sweep.interval.ms',
    ...long,
    default: '3600000',
    min: 1,
    documentation:
      'How often a broker lists the objects of the partitions that it leads, to detect missing objects and to delete the leftovers of failed uploads. Also how long brokers keep checking for uploads that complete after their topic was deleted.',
  },
  ...tieredTopicKeys,
] as const satisfies readonly ConfigKey[]
