/** Topics that carry the serdes of their keys and values, and the types that follow from them. */
import { validateTopicName } from '@naru/model'
import type { StandardSchemaV1 } from '@standard-schema/spec'
import type { Deserializers } from '../consumer/read-options.ts'
import { NaruError } from '../errors.ts'
import { type Deserializer, type Serializer, serdes } from '../serde.ts'
import { invalidValue } from '../validation.ts'
import {
  isStandardSchema,
  type TypedSerde,
  validatedJson,
  validatedText,
} from './validated-serde.ts'

/** A serde of any types. */
export type AnySerde = TypedSerde<never, unknown>

/** The schemas or serdes of a topic. */
export interface TopicDefinition {
  /**
   * A schema of strings, which are stored as UTF-8, or a serde such as `serdes.int64` or
   * `validatedJson(schema)`. Every record then needs a key. Default: optional strings.
   */
  readonly key?: StandardSchemaV1<string, unknown> | AnySerde
  /** A schema of values that are stored as JSON, or a serde. A null value is a tombstone. */
  readonly value: StandardSchemaV1 | AnySerde
}

/** The serde that `defineTopic` makes of a schema or serde. */
export type SerdeOf<Definition> =
  Definition extends StandardSchemaV1<infer Input, infer Output>
    ? TypedSerde<Input, Output>
    : Definition extends AnySerde
      ? Definition
      : TypedSerde<string, string>

/** The type that a serde writes. */
export type InputOf<S> = S extends Serializer<infer Input> ? Input : never

/** The type that a serde reads. */
export type OutputOf<S> = S extends Deserializer<infer Output> ? Output : never

/** A topic from `defineTopic`, which producers and consumers accept in place of a topic name. */
export interface TypedTopic<
  Name extends string = string,
  KeySerde = AnySerde,
  ValueSerde = AnySerde,
  RequiresKey extends boolean = boolean,
> {
  /** The name of the topic. */
  readonly name: Name
  /** Converts the keys, for APIs that take a topic name and serdes. */
  readonly keySerde: KeySerde
  /** Converts the values, for APIs that take a topic name and serdes. */
  readonly valueSerde: ValueSerde
  /** Whether a record without a key is rejected. */
  readonly requiresKey: RequiresKey
}

/**
 * Declares the types of a topic, without any I/O. Records that are sent to the result, or consumed
 * from it, are typed and validated; the serdes of the producer or consumer do not apply to them.
 *
 * @throws NaruError with NARU_INVALID for an illegal name, or for something that is neither a
 * Standard Schema nor a serde.
 *
 * @example
 * ```ts
 * import { connect, defineTopic } from '@naru/client'
 * import { z } from 'zod'
 *
 * const orders = defineTopic('orders', { value: z.object({ total: z.number() }) })
 * await using client = await connect('localhost:9092,localhost:9093,localhost:9094')
 * await client.producer().send({ topic: orders, value: { total: 5 } })
 * for await (const { value } of client.consume(orders, { from: 'earliest' })) {
 *   console.log(value?.total)
 * }
 * ```
 */
export function defineTopic<const Name extends string, Definition extends TopicDefinition>(
  name: Name,
  definition: Definition,
): TypedTopic<
  Name,
  SerdeOf<Definition['key']>,
  SerdeOf<Definition['value']>,
  Definition extends { key: object } ? true : false
>
export function defineTopic(
  name: string,
  definition: TopicDefinition,
): TypedTopic<string, unknown, unknown> {
  if (typeof name !== 'string') throw invalidValue('name', 'a string', typeof name)
  const problem = validateTopicName(name)
  if (problem !== undefined) throw new NaruError('NARU_INVALID', problem)
  const { key, value, ...others } = definition ?? {}
  const [unknown] = Object.keys(others)
  if (unknown !== undefined) throw invalidValue('A part of a topic', 'key or value', unknown)
  return Object.freeze({
    name,
    keySerde: key === undefined ? serdes.string : toSerde('key', key, validatedText),
    valueSerde: toSerde('value', value, validatedJson),
    requiresKey: key !== undefined,
  })
}

function toSerde(part: string, definition: unknown, validated: typeof validatedJson): AnySerde {
  if (isStandardSchema(definition)) return validated(definition)
  const { serialize, deserialize } = Object(definition)
  if (typeof serialize === 'function' && typeof deserialize === 'function')
    return definition as AnySerde
  throw invalidValue(part, 'a Standard Schema or a serde', definition)
}

export function isTypedTopic(topic: unknown): topic is TypedTopic {
  return typeof topic === 'object' && topic !== null && 'valueSerde' in topic
}

export function nameOf(topic: string | TypedTopic): string {
  return isTypedTopic(topic) ? topic.name : topic
}

/** Returns the serializers of a record with this key. Throws NARU_INVALID if it needs one. */
export function serializersOf<K, V>(topic: TypedTopic, key: unknown) {
  if (key === null && topic.requiresKey)
    throw new NaruError(
      'NARU_INVALID',
      `A record for topic ${topic.name} must have a key, got none`,
    )
  return {
    keySerializer: topic.keySerde as Serializer<K>,
    valueSerializer: topic.valueSerde as Serializer<V>,
  }
}

/**
 * Returns `options`, with deserializers that use the serdes of the typed ones among `topics`. The
 * caller's signature determines `K` and `V`.
 */
export function withDeserializersOf<K, V, Options extends Deserializers<unknown, unknown>>(
  topics: unknown,
  options: Options,
): Omit<Options, 'keyDeserializer' | 'valueDeserializer'> & Deserializers<K, V> {
  const typed = new Map<string, TypedTopic>()
  for (const topic of [topics].flat().filter(isTypedTopic)) {
    if ((typed.get(topic.name) ?? topic) !== topic)
      throw new NaruError('NARU_INVALID', `Topic ${topic.name} must have one definition, got two`)
    typed.set(topic.name, topic)
  }
  if (typed.size === 0) return options as Options & Deserializers<K, V>
  const byTopic = <T>(
    part: 'keySerde' | 'valueSerde',
    other: Deserializer<unknown> = serdes.bytes,
  ): Deserializer<T> => ({
    deserialize: (data, context) =>
      (typed.get(context.topic)?.[part] ?? other).deserialize(data, context) as T,
  })
  return {
    ...options,
    keyDeserializer: byTopic<K>('keySerde', options?.keyDeserializer),
    valueDeserializer: byTopic<V>('valueSerde', options?.valueDeserializer),
  }
}
