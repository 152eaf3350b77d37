/**
 * What a mirror copies, and under which names. A mirror has one of three modes:
 * - `preserve` keeps topic names and offsets. Its copies are read-only until a promotion, as in a
 *   failover or at the end of a migration.
 * - `prefixed` produces the records again, to topics whose names start with the mirror's name.
 * - `rollback` appends the new records of promoted topics to their originals on Apache Kafka.
 */
import { isInternalTopic } from '@naru/model'
import { type Static, Type } from '@naru/service-kit'

export const modes = ['preserve', 'prefixed'] as const

/** What an offset-preserving mirror copies besides topics and group offsets. */
export const resources = ['acls', 'quotas', 'schemas'] as const

export type Resource = (typeof resources)[number]

export const resourceList = Type.Array(Type.Union(resources.map((name) => Type.Literal(name))))

/** The schema registry's topic. As the name of a topic to copy, it stands for `schemas`. */
export const schemasTopic = '_schemas'

/** Topic names, in which `*` matches any characters. */
export const topicPatterns = Type.Array(Type.String({ pattern: '^[\\w.*-]{1,249}$' }), {
  maxItems: 10_000,
})

export const mirrorRequest = Type.Object(
  {
    name: Type.String({ pattern: '^[a-zA-Z0-9][\\w-]{0,63}$' }),
    source: Type.String({ minLength: 1, description: 'Bootstrap servers' }),
    sourceConfig: Type.Optional(
      Type.String({ description: 'The path of a client properties file on every worker' }),
    ),
    mode: Type.Optional(Type.Union(modes.map((mode) => Type.Literal(mode)))),
    topics: topicPatterns,
    groups: Type.Optional(Type.Array(Type.String())),
    /** Default: all in the mode `preserve`. Emptied when the last topic is promoted. */
    include: Type.Optional(resourceList),
  },
  { additionalProperties: false },
)

export const definitionShape = Type.Object({
  ...mirrorRequest.properties,
  /** Distinguishes a mirror from a deleted one of the same name. */
  id: Type.String(),
  /** Only `reverse` creates a rollback, which appends to the original topics on Apache Kafka. */
  mode: Type.Union([...modes, 'rollback' as const].map((mode) => Type.Literal(mode))),
  groups: Type.Array(Type.String()),
  excludedTopics: Type.Array(Type.String()),
  /**
   * Remembers a promotion after its topic has been removed from the mirror, which deletes the link
   * (store.ts) that recorded it.
   */
  hasPromoted: Type.Optional(Type.Boolean()),
})

export type MirrorRequest = Static<typeof mirrorRequest>
export type Definition = Static<typeof definitionShape>

/** Takes linear time for each `*`, unlike a regular expression. */
export function matches(pattern: string, name: string): boolean {
  const [first = '', ...parts] = pattern.split('*')
  const last = parts.pop()
  if (last === undefined) return pattern === name
  let position = first.length
  for (const part of parts) {
    const index = name.indexOf(part, position)
    if (index < 0) return false
    position = index + part.length
  }
  return name.startsWith(first) && name.endsWith(last) && position <= name.length - last.length
}

/** Whether the topic belongs to the brokers or the mirror workers, and so can never be copied. */
export function isClusterState(topic: string): boolean {
  return isInternalTopic(topic) || topic.startsWith('_mirror-')
}

/**
 * A topic that starts with `_` usually holds the state of one cluster's services, so only a pattern
 * that also starts with `_` selects it.
 */
export function selectsTopic(
  { topics, excludedTopics }: Pick<Definition, 'topics' | 'excludedTopics'>,
  topic: string,
): boolean {
  if (topics.includes(topic)) return true
  if (isClusterState(topic) || topic === schemasTopic) return false
  const exclusions = excludedTopics.filter((entry) => matches(entry, topic))
  // A removal drops the patterns that it covers, so such a pattern was added later.
  return topics.some(
    (pattern) =>
      pattern.startsWith('_') === topic.startsWith('_') &&
      matches(pattern, topic) &&
      exclusions.every((entry) => matches(entry, pattern)),
  )
}

export function selectsGroup({ groups }: Pick<Definition, 'groups'>, groupId: string): boolean {
  return groups.some((pattern) => matches(pattern, groupId))
}

export function includes({ include = [] }: Definition, resource: Resource): boolean {
  return include.includes(resource)
}

/** A command without patterns applies to all topics. */
export function isRequested(patterns: readonly string[], topic: string): boolean {
  return patterns.length === 0 || patterns.some((pattern) => matches(pattern, topic))
}

export function withTopics(definition: Definition, patterns: readonly string[]): Definition {
  return {
    ...definition,
    topics: [...new Set([...definition.topics, ...patterns])],
    excludedTopics: definition.excludedTopics.filter((entry) => !patterns.includes(entry)),
  }
}

export function withoutTopics(definition: Definition, patterns: readonly string[]): Definition {
  const isRemoved = (entry: string) => patterns.some((pattern) => matches(pattern, entry))
  return {
    ...definition,
    topics: definition.topics.filter((entry) => !isRemoved(entry)),
    excludedTopics: [...new Set([...definition.excludedTopics, ...patterns])],
  }
}

export function targetTopicOf({ name, mode }: Definition, topic: string): string {
  return mode === 'prefixed' ? `${name}.${topic}` : topic
}
