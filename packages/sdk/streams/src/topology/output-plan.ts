/**
 * Decides what the tasks of an application publish about its *outputs*, the topics that other
 * applications can read (processor/output-progress.ts).
 */
import { closure, type SinkNode, type TopologyNode, topicsOf } from './graph.ts'
import { onlySorts, planSources, type SourceTiming } from './source-plan.ts'
import { Dataflow, type TimePlan } from './time-plan.ts'

/** Stands for all outputs of an application. No topic can have this name. */
export const anyTopic = '*'
/** Each output takes about 60 of the 4,096 bytes of offset metadata. */
const maxSeparateOutputs = 8

/** The sinks of one sub-topology that write one output. */
export interface PlannedOutput {
  /** `anyTopic` if the application has many outputs, or its records choose their topic. */
  readonly topic: string
  readonly sinks: readonly string[]
  /** The source topics that feed the sinks. */
  readonly sourceTopics: readonly string[]
  /** Whether the time of its inputs says which records each sink of the output may still write. */
  readonly hasWatermark: boolean
  /** How far operators and sources can delay a record before it reaches any sink of the output. */
  readonly delayMs: number
  /** The source topics of each sub-topology that writes the output. */
  readonly writers: readonly (readonly string[])[]
  /** The position of this sub-topology in `writers`. */
  readonly index: number
}

export interface OutputPlan {
  readonly outputs: readonly PlannedOutput[]
  /** The input topics whose event time the tasks follow, for an operator or for an output. */
  readonly timedSources: ReadonlyMap<string, SourceTiming>
}

const isOutput = (node: TopologyNode): node is SinkNode =>
  node.kind === 'sink' && !node.isRepartition

/** @param times The plan of each sub-topology that has one. Undefined without watermarks. */
export function planOutputs(
  subtopologies: readonly (readonly TopologyNode[])[],
  repartitionTopics: ReadonlySet<string>,
  times: readonly (TimePlan | undefined)[] | undefined,
): OutputPlan[] {
  const flow = new Dataflow(subtopologies.flat(), repartitionTopics)
  const isTimed = times !== undefined && !flow.isCyclic
  const topics = new Set(flow.nodes.filter(isOutput).map(({ topic }) => topic))
  const areSeparate =
    topics.size <= maxSeparateOutputs && topics.values().every((it) => typeof it === 'string')
  const topicOf = ({ topic }: SinkNode) => (areSeparate ? (topic as string) : anyTopic)
  const sinksByTopic = subtopologies.map((nodes) => Map.groupBy(nodes.filter(isOutput), topicOf))

  function hasWatermark(sink: SinkNode): boolean {
    const time = times?.[subtopologies.findIndex((nodes) => nodes.includes(sink))]
    const upstream = [...closure([sink], flow.inputsOf)]
    // The time of a query that only sorts passes a silent stream, so it promises nothing.
    if (!isTimed || upstream.some((node) => onlySorts(node) || flow.retimes(node))) return false
    if (time !== undefined) return time.nodes.get(sink.name)?.hasWatermark === true
    // Without a plan, no repartition topic carries the time of its writers.
    return !upstream.flatMap(topicsOf).some((topic) => repartitionTopics.has(topic))
  }

  return subtopologies.map((nodes, id) => {
    const time = times?.[id]
    const outputs = [...(sinksByTopic[id] ?? [])].map(([topic, sinks]): PlannedOutput => {
      const writers = subtopologies.filter((_, other) => sinksByTopic[other]?.has(topic))
      const all = sinksByTopic.flatMap((each) => each.get(topic) ?? [])
      return {
        topic,
        sinks: sinks.map(({ name }) => name),
        sourceTopics: flow.topicsBefore(sinks),
        hasWatermark: all.every(hasWatermark),
        delayMs: isTimed ? Math.max(...all.map((sink) => flow.delayOf(sink))) : 0,
        writers: writers.map((group) => group.flatMap(topicsOf)),
        index: writers.indexOf(nodes),
      }
    })
    if (time !== undefined) return { outputs, timedSources: time.sources }
    const timed = outputs.flatMap((output) => (output.hasWatermark ? output.sinks : []))
    const sinks = nodes.filter(({ name }) => timed.includes(name))
    const sourcesOf = new Map(sinks.map((sink) => [sink, flow.sourcesOf(sink)]))
    return { outputs, timedSources: planSources(sourcesOf, new Set()) }
  })
}
