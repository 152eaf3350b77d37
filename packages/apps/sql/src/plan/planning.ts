/** What all queries of one statement share while they are planned. */
import type { Definitions } from '../analyzer/checker.ts'
import type { Catalog } from '../catalog/catalog.ts'
import type { Query } from '../parser/ast.ts'
import { sourceRelationsOf } from '../parser/queries.ts'
import type { Step } from './steps.ts'

export interface PlannerContext extends Definitions, Pick<Catalog, 'sources' | 'views'> {
  /** `STATE_TTL`, in milliseconds of event time. */
  readonly stateTtlMs?: number | undefined
}

export interface Planning extends PlannerContext {
  readonly isPersistent: boolean
  /** The topics that the statement reads more than once. */
  readonly sharedTopics: ReadonlySet<string>
  readonly names: StepNames
}

/**
 * The TTL for the state of a step that reads `input`. None applies after a table without windows,
 * because such state grows only with the table itself.
 */
export function ttlOver(input: Step, { stateTtlMs }: Planning): number | undefined {
  return input.isTable && input.key.window === undefined ? undefined : stateTtlMs
}

/** Names steps, and thereby stores and internal topics. Running queries depend on these names. */
export class StepNames {
  readonly #counts = new Map<string, number>()

  /** `join-1`, `join-2` and so on. */
  numbered(kind: string): string {
    return `${kind}-${this.#next(kind)}`
  }

  /** `table-A`, `table2-A` and so on, for the kind `table` and the suffix `-A`. */
  first(kind: string, suffix = ''): string {
    const count = this.#next(kind + suffix)
    return kind + (count === 1 ? '' : count) + suffix
  }

  #next(key: string): number {
    const count = (this.#counts.get(key) ?? 0) + 1
    this.#counts.set(key, count)
    return count
  }
}

export function planningOf(query: Query, context: PlannerContext, isPersistent: boolean): Planning {
  const names = sourceRelationsOf(query).map(({ name }) => name)
  const topics = names.flatMap((name) => context.sources.get(name)?.topic ?? [])
  const sharedTopics = new Set(topics.filter((topic, index) => topics.indexOf(topic) < index))
  return { ...context, isPersistent, sharedTopics, names: new StepNames() }
}
