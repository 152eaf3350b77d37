import { HttpError, type Static, Type } from '@naru/service-kit'
import type { InstanceOptions } from '../consume/consumer-instance.ts'
import { codes } from '../errors.ts'
import { formats } from '../formats.ts'
import {
  int32,
  int64,
  listOf,
  name,
  nullable,
  optional,
  recordHeaders,
  strict,
} from '../http/shapes.ts'

const topic = Type.String({ pattern: '^[\\w.-]{1,249}$' })
const metadata = optional(Type.String({ maxLength: 4096 }))
/** Clients send settings both as strings and as JSON values. */
const setting = (...examples: unknown[]) =>
  optional(Type.Union([name, Type.Integer(), Type.Boolean()], { examples }))

const settings = strict({
  id: optional(name),
  name: optional(name),
  format: setting(...formats),
  'auto.offset.reset': setting('latest', 'earliest', 'none'),
  'auto.commit.enable': setting(true, false),
  'fetch.min.bytes': setting(1),
  'consumer.request.timeout.ms': setting(100),
})
const offsets = listOf(strict({ topic, partition: int32, offset: int64, metadata }))

export const shapes = {
  create: nullable(settings),
  created: Type.Object({ instance_id: name, base_uri: Type.String() }),
  subscription: strict({
    topics: optional(Type.Array(topic, { maxItems: 1000 })),
    topic_pattern: optional(name),
  }),
  partitions: strict({ partitions: listOf(strict({ topic, partition: int32 })) }),
  offsets: nullable(strict({ offsets: optional(offsets) })),
  positions: strict({
    offsets: optional(offsets),
    timestamps: optional(
      listOf(strict({ topic, partition: int32, timestamp: Type.String(), metadata })),
    ),
  }),
  records: Type.Array(
    Type.Object({
      topic,
      key: Type.Unknown(),
      value: Type.Unknown(),
      partition: int32,
      offset: int64,
      timestamp: int64,
      headers: recordHeaders,
    }),
  ),
}

type Settings = Static<typeof settings>

export function instanceOptionsOf(
  groupId: string,
  body: Settings,
  defaultTimeoutMs: number,
): InstanceOptions {
  const invalid = (key: keyof Settings, expected: string) =>
    new HttpError(codes.invalidConsumerConfig, `${key} must be ${expected}, got ${body[key]}`)
  /** The first choice is the default. */
  const choice = <const T extends string>(key: keyof Settings, choices: readonly T[]): T => {
    const value = String(body[key] ?? choices[0]).toLowerCase() as T
    if (!choices.includes(value)) throw invalid(key, `one of ${choices.join(', ')}`)
    return value
  }
  const integer = (key: keyof Settings, fallback: number) => {
    const value = String(body[key] ?? -1)
    if (!/^(-1|\d{1,9})$/.test(value)) throw invalid(key, 'an integer in [-1, 999999999]')
    return value === '-1' ? fallback : Number(value)
  }
  return {
    groupId,
    format: choice('format', formats),
    autoOffsetReset: choice('auto.offset.reset', ['latest', 'earliest', 'none']),
    autoCommit: choice('auto.commit.enable', ['true', 'false']) === 'true',
    // With 0, a long poll would fetch in a busy loop.
    fetchMinBytes: Math.max(1, integer('fetch.min.bytes', 1)),
    requestTimeoutMs: integer('consumer.request.timeout.ms', defaultTimeoutMs),
  }
}
