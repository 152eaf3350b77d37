/**
 * Decides which reroutes an application needs. The application gathers the output of an ordered
 * sink whose records have *scattered* to the partitions of other tasks. The existence of a
 * reroute's topic is the only record of that decision. See topology/reroutes.ts and
 * docs/internals/PARTITION-GROWTH.md.
 */
import type { TopologyPlan } from '../topology/plan.ts'
import { gatheredTopicOf, isOrderedInPlace } from '../topology/reroutes.ts'

/** The sinks that may need a reroute, and the topic that it would add for each. */
const candidatesOf = ({ subtopologies }: TopologyPlan) =>
  subtopologies.flatMap(({ nodes, applicationId }) =>
    nodes
      .filter((node) => node.kind === 'sink' && isOrderedInPlace(node, nodes))
      .map(({ name }) => ({ sink: name, topic: `${applicationId}-${gatheredTopicOf(name)}` })),
  )

/** The topics that reroutes can add to a plan. One that exists is in use until a reset. */
export const rerouteTopicsOf = (plan: TopologyPlan) => candidatesOf(plan).map(({ topic }) => topic)

/**
 * @param existing The topics that exist, among `rerouteTopicsOf(plan)`.
 * @param scatteredSinks The sinks that have failed to stay within the partitions of their tasks.
 */
export function rerouted(
  plan: TopologyPlan,
  existing: ReadonlySet<string>,
  scatteredSinks: ReadonlySet<string>,
): TopologyPlan {
  const sinks = candidatesOf(plan)
    .filter(({ sink, topic }) => existing.has(topic) || scatteredSinks.has(sink))
    .map(({ sink }) => sink)
  return sinks.length === 0 ? plan : plan.reroute(new Set(sinks))
}
