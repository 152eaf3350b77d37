/** The planner: a pure function of the declared and the observed state. */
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
    // A new topic takes its size and its tiering from the cluster's defaults.
    ...planTopicDefaultsAndOverrides(planning),
    ...topics.updates,
    // A group may name a dead-letter topic.
    ...planGroupConfigs(planning),
    ...schemas.updates,
    // A new password never has the rights that the files take away.
    ...acls.updates,
    ...users.updates,
    // A connector starts at once, and may need all of the above.
    ...connectors.updates,
    // Deletions follow, so that a failure before them has lost nothing.
    ...connectors.deletions,
    // A running connector would create its subjects and topics again.
    ...schemas.deletions,
    ...topics.deletions,
    ...users.deletions,
    // The rest may throttle the caller, or end its access.
    ...planQuotas(planning),
    ...acls.deletions,
    ...users.ownChanges,
  ]
  return { changes, problems: planning.problems, warnings: planning.warnings }
}
