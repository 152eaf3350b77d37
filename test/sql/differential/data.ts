/** The sources of a differential case, and generated records for them. */
import type { SeededRandom } from '@naru/fakes'

/** Columns of one kind can be compared and joined. `integer` covers INT and BIGINT. */
export type Kind = 'integer' | 'string' | 'decimal' | 'timestamp' | 'double'

export interface Column {
  readonly name: string
  readonly kind: Kind
}

/** The columns of every source. The first is the key. */
export const sourceColumns = [
  { name: 'ID', kind: 'integer', type: 'INT' },
  { name: 'A', kind: 'integer', type: 'INT' },
  { name: 'B', kind: 'integer', type: 'BIGINT' },
  { name: 'S', kind: 'string', type: 'STRING' },
  { name: 'D', kind: 'decimal', type: 'DECIMAL(12, 2)' },
  { name: 'W', kind: 'timestamp', type: 'TIMESTAMP' },
] as const

export const streamNames = ['S1', 'S2', 'S3']
export const tableNames = ['T1', 'T2']

export type TimeType = 'BIGINT' | 'TIMESTAMP'

export interface Source {
  readonly name: string
  readonly isTable: boolean
  /** Whether all of its records are older than those of the other sources, as in a snapshot. */
  readonly isSnapshot: boolean
  /** Set if the event time is in the column `TS`, and the record's timestamp is unrelated. */
  readonly timeType?: TimeType | undefined
  /** The order of a table's records within each phase. Default: by time. */
  readonly order?: 'key' | 'random' | undefined
  /** Whether its values are Avro, in several versions of a schema. */
  readonly evolves?: boolean
  /** How many partitions its topic gains before each later phase. */
  readonly growth?: number
}

/**
 * What is wrong with a record.
 *
 * - `straggler`: it is up to 15 s further out of order than its source declares.
 * - `slow clock`: its time is hours or days ago.
 * - `fast clock`: its time is ahead of the wall clock, but within the limit.
 * - `future clock`: its time is beyond that limit.
 * - `unfit value`: its schema has made `A` a double, and it has a fraction.
 * - `deleted`: it is among the first of its phase, and is deleted before it is read.
 */
export type Anomaly =
  'deleted' | 'straggler' | 'slow clock' | 'fast clock' | 'future clock' | 'unfit value'

export interface Event {
  readonly source: Source
  /** No two events of a source have the same time. */
  readonly time: number
  readonly key: number | null
  /** The columns after the key, or null for a tombstone. */
  readonly values: readonly (number | string | null)[] | null
  /** The queries catch up, and all partitions become idle, between two phases. */
  readonly phase: number
  /** Whether its producer has held it back for a phase or more. It must not be late for that. */
  readonly wasPaused?: boolean
  readonly anomaly?: Anomaly | undefined
}

export interface Workload {
  readonly partitions: number
  readonly phases: number
  /** How far the time of a stream's record can be behind that of an earlier one. */
  readonly disorderMs: number
  /** Whether the streams declare their disorder with `WATERMARK FOR`. */
  readonly hasWatermarks: boolean
  /** When the queries are created, in epoch milliseconds. Default: `startTime`. */
  readonly createdAt?: number
  readonly sources: readonly Source[]
  /** In the order in which they are written. */
  readonly events: readonly Event[]
}

/** The column `S` of a heartbeat (due.ts). */
export const heartbeatText = 'heartbeat'

export const startTime = Date.UTC(2024, 0, 1)
/** The records of the sources that are not snapshots span this time. */
export const spanMs = 60_000
export const dayMs = 86_400_000
const hourMs = 3_600_000

export function generateWorkload(random: SeededRandom): Workload {
  const hasSnapshots = random.chance(0.5)
  const phases = random.pick([1, 2, 2, 3, 3])
  const timeType = random.pick<TimeType>(['BIGINT', 'TIMESTAMP'])
  const [evolves, grows] = [random.chance(0.2), phases > 1 && random.chance(0.4)]
  const sources = [...streamNames, ...tableNames].map((name): Source => {
    const isTable = tableNames.includes(name)
    const isSnapshot = hasSnapshots && (isTable || name === 'S3')
    // A tombstone has no time column, so its place among the records of a stream is unknown.
    const hasTimeColumn = (isSnapshot || !isTable) && random.chance(0.6)
    const orders = [undefined, 'key', isSnapshot ? 'key' : 'random'] as const
    const growth = grows && !isTable ? random.pick([0, 1, 1, 2]) : 0
    const source = {
      name,
      isTable,
      isSnapshot,
      timeType: hasTimeColumn ? timeType : undefined,
      order: isTable ? random.pick(orders) : undefined,
      evolves: evolves && random.chance(0.6),
      growth,
    }
    // This draw keeps the workloads of the seeds that differential.test.ts names.
    if (growth > 0) random.chance(0.3)
    return source
  })
  const disorderMs = random.pick([0, 500, 4000])
  const anomalies = (['straggler', 'slow clock', 'fast clock', 'future clock'] as const).filter(
    () => random.chance(0.25),
  )
  // On a coarse grid, times are often equal, or at the edge of a window or an interval.
  const shape = { keys: random.pick([3, 8, 20]), gridMs: random.pick([1, 100, 500]) }
  const events = sources
    .flatMap((source) => eventsOf(random, source, { ...shape, phases, disorderMs, anomalies }))
    .sort((a, b) => a.phase - b.phase)
  const losesInput = random.chance(0.15)
  for (const [index, event] of losesInput ? events.entries() : []) {
    const previous = events[index - 1]
    const isFirst = previous?.source !== event.source || previous.anomaly === 'deleted'
    if (event.phase > 0 && isFirst && random.chance(0.7))
      events[index] = { ...event, anomaly: 'deleted' }
  }
  // The cost of a simulation grows with the square of this.
  const partitions = random.pick([1, 1, 2, 2, 2, 2, 3, 3, 3, 3, 4, 4, 5, 7])
  const hasWatermarks = random.chance(0.85)
  return { partitions, phases, disorderMs, hasWatermarks, sources, events }
}

/** Makes the producers of some streams pause for 20 s or more, while the others continue. */
export function withPauses(
  random: SeededRandom,
  events: readonly Event[],
  { sources, phases }: Workload,
): Event[] {
  const pauses = new Map<Source, { from: number; to: number }>()
  for (const source of sources) {
    if (phases === 1 || source.isTable || source.isSnapshot || random.chance(0.5)) continue
    const from = random.below(phases - 1)
    pauses.set(source, { from, to: from + 1 + random.below(phases - 1 - from) })
  }
  return events.map((event) => {
    const { from = 0, to = 0 } = pauses.get(event.source) ?? {}
    const wasPaused = event.phase >= from && event.phase < to
    return wasPaused ? { ...event, phase: to, wasPaused } : event
  })
}

interface Shape extends Pick<Workload, 'phases' | 'disorderMs'> {
  readonly keys: number
  readonly gridMs: number
  readonly anomalies: readonly Anomaly[]
}

function eventsOf(random: SeededRandom, source: Source, shape: Shape): Event[] {
  const { isTable, isSnapshot, order } = source
  const { keys, gridMs, phases, disorderMs } = shape
  const times = Array.from(
    { length: random.pick([3, 25, 25, 50, 50]) },
    () => gridMs * random.below(spanMs / gridMs) - (isSnapshot ? 2 * spanMs : 0),
  )
  // An old version that arrives after its lookups changes results that have been written.
  const anomalies = shape.anomalies.filter(
    (anomaly) => !isSnapshot && (!isTable || /^(fast|future)/.test(anomaly)),
  )
  const events = [...new Set(times)].map((offsetMs, index) => {
    const key = !isTable && random.chance(0.05) ? null : random.below(keys)
    const values = isTable && random.chance(0.2) ? null : generateValues(random, keys)
    const candidates = source.evolves && values ? [...anomalies, 'unfit value' as const] : anomalies
    const anomaly = candidates.find(() => random.chance(0.06))
    const delayMs = isTable ? 0 : random.pick([0, disorderMs, random.below(disorderMs + 1)])
    const arrival = offsetMs + delayMs + (anomaly === 'straggler' ? random.below(15_000) : 0)
    const phase = Math.max(0, Math.min(phases - 1, Math.floor((arrival * phases) / spanMs)))
    const time = startTime + offsetMs + clockErrorMs(random, anomaly, source, index)
    const rank = order === 'random' ? random.below(spanMs) : order === 'key' ? key! : 0
    return { event: { source, time, key, values, phase, anomaly }, rank, arrival }
  })
  return events.sort((a, b) => a.rank - b.rank || a.arrival - b.arrival).map(({ event }) => event)
}

function clockErrorMs(
  random: SeededRandom,
  anomaly: Anomaly | undefined,
  { name }: Source,
  index: number,
): number {
  if (anomaly === 'fast clock') return 0.75 * hourMs
  if (anomaly === 'future clock') return 75 * 365 * dayMs
  if (anomaly !== 'slow clock') return 0
  // The report of a joined row names one of its two records, so no two of these are close.
  const ownMs = (index * streamNames.length + streamNames.indexOf(name)) * 2 * spanMs
  return -random.pick([hourMs, 3 * dayMs]) - ownMs
}

function generateValues(random: SeededRandom, keys: number) {
  return [
    random.below(keys) - 1,
    random.below(5),
    random.pick(['', 'a', 'B', 'ab', 'é']),
    random.pick([0, 1.5, -2.25, 99.99, random.below(10_000) / 100]),
    startTime + random.below(200) * 17 * 60_000,
  ].map((value) => (random.chance(0.1) ? null : value))
}
