/**
 * Says which results are *due*: those that a query must have written at its default settings,
 * because each of its streams has a later row (decision 0019). The rules use only the input and
 * the query's text, so they also hold for a query that is split into a chain.
 */
import { type Event, heartbeatText, type Source, type Workload } from './data.ts'
import type { Query } from './queries.ts'

/** No generated window, session gap or interval of a join is longer. */
const longestSpanMs = 6000
/** The default grace period, which exceeds what a generated one adds to the disorder. */
const graceMs = 2000

/** How far the streams must be past a result's time, at most, before the result is written. */
const delayOf = ({ deadlines }: Query, { disorderMs }: Workload) =>
  Math.max(deadlines, 1) * (longestSpanMs + graceMs + disorderMs)

const streamsOf = ({ reads }: Query): Source[] => [...new Set(reads)].filter((it) => !it.isTable)

/** The results with a time up to this are due once all of `workload` has been written. */
export function dueTimeOf(query: Query, workload: Workload): number {
  const ordinary = workload.events.filter(({ anomaly }) => anomaly === undefined)
  const timeOf = (stream: Source) =>
    Math.max(0, ...ordinary.filter(({ source }) => source === stream).map(({ time }) => time))
  return Math.min(...streamsOf(query).map(timeOf)) - delayOf(query, workload)
}

/**
 * One *heartbeat* for each stream: a last row that makes every result due, and that the query's
 * filter removes. That also covers results whose time the oracle does not know, such as a table's.
 */
export function heartbeatsOf(query: Query, workload: Workload): Event[] {
  // A deleted row can have a wrong clock too.
  const accepted = workload.events.filter(
    ({ anomaly }) => anomaly !== 'future clock' && anomaly !== 'deleted',
  )
  const lastTime = Math.max(0, ...accepted.map(({ time }) => time))
  // The result of a window can be later than its rows by as much as it is delayed afterwards.
  const time = lastTime + 2 * delayOf(query, workload)
  const values = [0, 0, heartbeatText, 0, 0]
  return streamsOf(query).map((source) => ({
    source,
    time,
    key: 0,
    values,
    phase: workload.phases,
  }))
}
