/** Finds where a selection of topics does less than it appears to. */
import { HttpError } from '@naru/service-kit'
import {
  type Definition,
  isClusterState,
  isRequested,
  matches,
  schemasTopic,
  selectsTopic,
} from './definition.ts'
import type { Link } from './store.ts'

const maxListed = 20

/** Sorts and joins names, and counts those that exceed a readable line. */
export function listNames(names: readonly string[]): string {
  const more = names.length > maxListed ? ` and ${names.length - maxListed} more` : ''
  return names.toSorted().slice(0, maxListed).join(', ') + more
}

/**
 * Rejects a pattern in the syntax of MirrorMaker. As a regular expression, `orders.*` matches
 * `orders-eu`, but here the dot is literal. The pattern is accepted if the source has a topic such
 * as `orders.eu`, or none that would match either way.
 */
export function rejectRegularExpressions(
  patterns: readonly string[],
  sourceTopics: readonly string[],
): void {
  const hasMatch = (pattern: string) => sourceTopics.some((topic) => matches(pattern, topic))
  for (const pattern of patterns.filter((entry) => entry.includes('.*'))) {
    const intended = pattern.replaceAll('.*', '*')
    if (!pattern.startsWith('.*') && (hasMatch(pattern) || !hasMatch(intended))) continue
    const message = `Pattern ${pattern} is not a regular expression, and its dot matches only a dot; use ${intended}`
    throw new HttpError(422, message)
  }
}

/** The topics of applications that the mirror does not select. */
export function unselectedTopics(
  definition: Pick<Definition, 'topics' | 'excludedTopics'>,
  sourceTopics: readonly string[],
): string[] {
  return sourceTopics.filter(
    (topic) => !isClusterState(topic) && topic !== schemasTopic && !selectsTopic(definition, topic),
  )
}

/** Describes the wildcards that match nothing, and the topics that they match but skip. */
export function selectionWarnings(
  definition: Pick<Definition, 'topics' | 'excludedTopics'>,
  sourceTopics: readonly string[],
): string[] {
  const { topics, excludedTopics } = definition
  const wildcards = topics.filter((pattern) => pattern.includes('*'))
  const warnings = wildcards
    .filter((pattern) => !sourceTopics.some((topic) => matches(pattern, topic)))
    .map((pattern) => `Pattern ${pattern} matches no source topic that the worker may describe`)
  const skipped = unselectedTopics(definition, sourceTopics).filter((topic) =>
    wildcards.some((pattern) => matches(pattern, topic)),
  )
  const byReason = Map.groupBy(skipped, (topic) =>
    excludedTopics.some((pattern) => matches(pattern, topic)) ? 'were removed' : 'start with _',
  )
  for (const [reason, names] of byReason)
    warnings.push(
      `Wildcards skip topics that ${reason}; add those that you need: ${listNames(names)}`,
    )
  return warnings
}

/**
 * The copies that the patterns of a command match, sorted by name. Without patterns, all but the
 * removed ones. Rejects a pattern that matches none.
 */
export function requestedLinks(
  definition: Definition,
  links: readonly Link[],
  patterns: readonly string[],
): Link[] {
  const unknown = patterns.find((pattern) => !links.some(({ topic }) => matches(pattern, topic)))
  const requested = links.filter(({ topic }) =>
    patterns.length === 0 ? selectsTopic(definition, topic) : isRequested(patterns, topic),
  )
  if (unknown === undefined && requested.length > 0)
    return requested.sort((a, b) => (a.topic < b.topic ? -1 : 1))
  throw new HttpError(404, `Mirror ${definition.name} is not copying ${unknown ?? 'any topic'}`)
}
