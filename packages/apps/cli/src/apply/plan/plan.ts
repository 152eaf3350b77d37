/**
 * The planner of `naru apply`: a pure function from the declared and the observed state (see
 * ../state.ts) to a list of changes. The changes are applied one at a time to a running cluster,
 * and any may fail, so their order must make each intermediate state safe.
 */
import type { Declaration, Observation, Problem } from '../state.ts'
import { planAcls } from './acl-changes.ts'
import type { Change, PlanOptions } from './change.ts'
import { planGroupConfigs, planTopicDefaultsAndOverrides } from './config-changes.ts'
import { planConnectors } from './connector-changes.ts'
import { planQuotas } from './quota-changes.ts'
import { planSchemas } from './schema-changes.ts'
import { planTopics } from './topic-changes.ts'
import { planUsers } from './user-changes.ts'

export interface Plan {
  /** In the order of their execution. */
  readonly changes: readonly Change[]
  /** If there are any, the plan must not be executed. */
  readonly problems: readonly Problem[]
  /** What could not be compared, or is left as it is. */
  readonly warnings: readonly string[]
}

export function plan(declared: Declaration, observed: Observation, options: PlanOptions): Plan {
  const planning = { ...options, declared, observed, problems: [], warnings: [] }
  const topics = planTopics(planning)
  const schemas = planSchemas(planning)
  const users = planUsers(planning)
  const acls = planAcls(planning, [...schemas.deletions, ...topics.deletions])
  const connectors = planConnectors(planning)
  const changes = [
    // Defaults come first, because a new topic takes its size and its tiering from them.
    ...planTopicDefaultsAndOverrides(planning),
    ...topics.updates,
    // Groups follow topics, because a group's config may name a dead-letter topic.
    ...planGroupConfigs(planning),
    ...schemas.updates,
    // ACLs precede users, so that a new password never has the rights that the files take away.
    ...acls.updates,
    ...users.updates,
    // A connector starts at once, and may need all of the above.
    ...connectors.updates,
    // Deletions follow, so that a failure before them has lost nothing.
    ...connectors.deletions,
    // Connectors were deleted first, or they would create their subjects and topics again.
    ...schemas.deletions,
    ...topics.deletions,
    ...users.deletions,
    // These changes come last, because they may throttle the caller or end its access.
    ...planQuotas(planning),
    ...acls.deletions,
    ...users.ownChanges,
  ]
  return { changes, problems: planning.problems, warnings: planning.warnings }
}
