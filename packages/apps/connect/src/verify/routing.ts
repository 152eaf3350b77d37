/**
 * Finds out where a table's rows end up, for `naru connect verify`. The source supplies two
 * samples, events of the same row that differ in time, operation and log position. Both go through
 * the transforms of the source and of the sink. If they take different routes, the route depends on
 * more than the table, and the table cannot be verified.
 */
import { ConnectError, type ConnectRecord, type SinkRecord } from '@naru/connect-api'
import { nullData } from '@naru/data'
import { compileNamePattern } from '@naru/patterns'
import type { SinkPlan, SourcePlan } from '../config/planner.ts'
import { simpleName } from '../plugins/lookup.ts'
import type { Plugins } from '../plugins/plugins.ts'
import type { Origin } from '../tasks/task.ts'
import { buildTransforms, type TransformStep } from '../transforms/index.ts'
import { transformations } from '../transforms/transformations.ts'

export function isSubscribed({ settings }: SinkPlan, topic: string): boolean {
  const { topics, 'topics.regex': pattern } = settings
  return topics.length > 0 ? topics.includes(topic) : compileNamePattern(pattern).test(topic)
}

/** Whether a sink asks for a record of an empty table, to create or alter its copy. */
export function awaitsDescription(sink: SinkPlan, table: Origin): boolean {
  if (!table.isUndescribed || table.isLoading || table.isUnlisted) return false
  return (
    sink.connector.requiresAllRecords?.(sink.config) === true && isSubscribed(sink, table.topic)
  )
}

/** Where the rows of a table go. */
export interface Route {
  readonly topic: string
  /** The source's two samples, as the sink receives them. */
  readonly samples: readonly SinkRecord[]
  /** @throws ConnectError if a transform treats the row unlike the samples. */
  apply(record: ConnectRecord): SinkRecord
}

const builtIn = new Set(transformations.map(({ name }) => name))
/** Kafka's filter sees only the topic, the headers and whether a record is a tombstone. */
const topicFilter = 'org.apache.kafka.connect.transforms.Filter'
/** The samples' timestamps, which differ in every field that a time-based topic name can use. */
const sampleTimes = [0, Date.UTC(2001, 1, 3, 4, 5, 6, 7)]

/**
 * Returns where the transforms of a source send a topic, as far as a record without a row shows.
 * A transform that rejects or drops such a record is taken to keep the topic.
 */
export function topicRouter(source: SourcePlan, classes: Plugins): (topic: string) => string {
  const { steps } = buildTransforms(source.resolved, 'source', { classes })
  const route = (topic: string, step: TransformStep) => {
    try {
      return step.apply({ topic, key: nullData, value: nullData })?.topic ?? topic
    } catch {
      return topic
    }
  }
  return (topic) => steps.reduce(route, topic)
}

/** The converters are omitted, so a value that one of them changes counts as a difference. */
export class Router {
  readonly #sink: SinkPlan
  readonly #sourceSteps: readonly TransformStep[]
  readonly #sinkSteps: readonly TransformStep[]

  constructor(source: SourcePlan, sink: SinkPlan, classes: Plugins) {
    this.#sink = sink
    this.#sourceSteps = buildTransforms(source.resolved, 'source', { classes }).steps
    this.#sinkSteps = buildTransforms(sink.resolved, 'sink', { classes }).steps
  }

  /**
   * Returns undefined if the table does not reach the sink.
   * @throws ConnectError if its route depends on more than the table.
   */
  routeOf(samples: readonly ConnectRecord[]): Route | undefined {
    const timed = samples.map((sample, at) => ({ ...sample, timestamp: sampleTimes[at] }))
    const produced = trace(this.#sourceSteps, timed)
    const topic = produced?.records[0]?.topic
    if (produced === undefined || topic === undefined) return undefined
    if (!isSubscribed(this.#sink, topic)) return undefined
    const consumed = trace(this.#sinkSteps, produced.records.map(received))
    if (consumed === undefined) return undefined
    const follow = (steps: readonly TransformStep[], topics: string[], first: ConnectRecord) =>
      steps.reduce((record, step, at) => {
        const result = step.apply(record)
        if (result !== null && result.topic === topics[at]) return result
        throw rejection(step, `${result === null ? 'drops' : 'routes'} rows by their values`)
      }, first)
    const stamp = (record: ConnectRecord) =>
      this.#sourceSteps.length === 0 ? record : { ...record, timestamp: 0 }
    return {
      topic,
      samples: consumed.records.map((record, at) => ({
        ...received(record, at),
        originalTopic: topic,
      })),
      apply: (record) => {
        const input = received(follow(this.#sourceSteps, produced.topics, stamp(record)), 0)
        const output = follow(this.#sinkSteps, consumed.topics, input)
        return output === input ? input : { ...received(output, 0), originalTopic: topic }
      },
    }
  }
}

function received({ topic, key, value, headers }: ConnectRecord, index: number): SinkRecord {
  const [offset, timestamp] = [BigInt(index), sampleTimes[index]]
  return { topic, originalTopic: topic, partition: index, offset, timestamp, key, value, headers }
}

/** Transforms the samples, and notes their topic after each step. Undefined if they are dropped. */
function trace(steps: readonly TransformStep[], samples: readonly ConnectRecord[]) {
  let records = samples
  const topics: string[] = []
  for (const step of steps) {
    if (!builtIn.has(step.className)) throw rejection(step, 'may depend on more than the row')
    const results = records.flatMap((record) => step.apply(record) ?? [])
    if (results.length === 0 && step.className === topicFilter) return undefined
    if (results.length < records.length) throw rejection(step, 'drops some records')
    const [topic, ...others] = new Set(results.map((record) => record.topic))
    if (others.length > 0) throw rejection(step, 'routes the changes of a row to different topics')
    topics.push(topic as string)
    records = results
  }
  return { records, topics }
}

function rejection({ alias, className }: TransformStep, problem: string): ConnectError {
  return new ConnectError(`Transformation ${alias} (${simpleName(className)}) ${problem}`)
}
