/** Runs persistent queries as simulated tasks, and reads the last sink as a consumer would. */
import { SeededRandom } from '@naru/fakes'
import type * as naru from '@naru/sql'
import type { StoredRecord } from '../../../packages/sdk/streams/src/testing/simulated-topics.ts'
import {
  type SimulatedInput,
  TaskSimulator,
} from '../../../packages/sdk/streams/src/testing/task-simulator.ts'
import { CaseRegistry } from '../../../packages/tools/conformance/src/sql/registry.ts'
import { simulatedUpstreamOf } from '../simulated-upstream.ts'
import {
  type Anomaly,
  dayMs,
  type Event,
  type Source,
  sourceColumns,
  spanMs,
  startTime,
  type Workload,
} from './data.ts'
import { Disk } from './disk.ts'
import { heartbeatsOf } from './due.ts'
import { Placement } from './placement.ts'
import { type PlannedScript, planScript } from './planning.ts'
import type { Query } from './queries.ts'
import { declaredVersions, encodeAvro, register } from './schemas.ts'

/** A record in the late-record topic or the dead-letter topic. */
export interface Report {
  readonly kind: 'late' | 'failed'
  /** Undefined if the position in the report leads to no event. */
  readonly event: Event | undefined
  readonly text: string
}

export interface StreamingResult {
  readonly rows: unknown[][]
  /** The rows before the clock closed the last windows, if it had to. */
  readonly earlyRows: unknown[][] | undefined
  readonly reports: readonly Report[]
  /** What has happened to the tasks and the topics, for the coverage. */
  readonly conditions: readonly string[]
}

type SinkRecord = Pick<StoredRecord, 'partition' | 'key' | 'value'>
type Sink = Pick<naru.Source, 'columns' | 'window'>

const eventHeader = 'event'

export function scriptOf(query: Query, workload: Workload): string {
  const declarations = [...new Set(query.reads)].map((source) => declare(source, workload))
  return [...declarations, ...query.statements].join('\n')
}

/** With the default policy, a query would stop at one of these. */
const failing: readonly (Anomaly | undefined)[] = ['future clock', 'unfit value', 'deleted']
const deadLetters = {
  'naru.query.failure.policy': 'dead-letter',
  'naru.query.dead.letter.topic': 'failed',
}

export async function planQuery(
  query: Query,
  workload: Workload,
  placement: Placement,
): Promise<PlannedScript> {
  const sources = [...new Set(query.reads)]
  const counts = sources.map((source) => [source.name, placement.countOf(source)] as const)
  const registry = new CaseRegistry().client
  const evolving = sources.filter(({ evolves }) => evolves)
  // The versions take the first ids, before the schemas of any results.
  if (evolving.length > 0) await register(registry, 'all')
  for (const { name } of evolving) await register(registry, name, declaredVersions)
  return await planScript(scriptOf(query, workload), [...counts, ['failed', 1]], {
    registry,
    properties: workload.events.some(({ anomaly }) => failing.includes(anomaly)) ? deadLetters : {},
    async onPlanned() {
      for (const { name } of evolving) await register(registry, name)
    },
  })
}

/** Throws if the query is rejected, or stops. */
export async function runStreaming(
  query: Query,
  workload: Workload,
  seed: number,
  damagesState = false,
): Promise<StreamingResult> {
  const { phases, events } = workload
  const random = new SeededRandom(~seed)
  const sources = [...new Set(query.reads)]
  const placement = new Placement(seed, sources, workload)
  const { catalog, compiled, sink, counts } = await planQuery(query, workload, placement)
  const placed = (event: Event, index: number): SimulatedInput => {
    const record = recordOf(random, event, index)
    const count = placement.countOf(event.source, Math.min(event.phase, phases - 1))
    return { ...record, partition: placement.partitionOf(event.source, record.key, count) }
  }
  const deleted = events.filter(({ anomaly }) => anomaly === 'deleted')
  const phaseMs = spanMs / phases
  await using disk = damagesState ? new Disk(new SeededRandom(seed ^ 0xd15c)) : undefined
  using simulator = new TaskSimulator(
    compiled.map(({ topology }) => topology),
    {
      seed,
      partitions: (topic) => counts.get(topic) ?? 1,
      killRate: random.pick([0, 0.02, 0.02, 0.08]),
      onError: compiled[0]!.onError,
      deadLetterTopic: 'failed',
      lateRecordTopic: 'late',
      maxFutureMs: 3_600_000,
      caching: random.chance(0.5),
      initialWallClockTime: startTime,
      upstreamOf: simulatedUpstreamOf(catalog),
      bytesOf: disk?.bytesOf,
    },
  )
  for (let phase = 0; phase < phases; phase++) {
    if (disk && phase > 0) {
      await disk.damage()
      simulator.reconfigure({})
    }
    for (const source of phase > 0 ? sources : [])
      if (source.growth) simulator.addPartitions(source.name, placement.countOf(source, phase))
    const produce = (isDeleted: boolean) => {
      const isDue = (event: Event) => event.phase === phase && deleted.includes(event) === isDeleted
      const records = events.flatMap((it, index) => (isDue(it) ? placed(it, index) : []))
      simulator.produce(records)
      return records
    }
    for (const { topic } of produce(true)) simulator.deleteRecords(topic)
    produce(false)
    await simulator.advanceWallClockTime(phaseMs, true)
  }
  const readRows = () => rowsOf(simulator.records(sink.topic), sink, query)
  let earlyRows: unknown[][] | undefined
  if (query.hasHeartbeats) {
    const heartbeats = heartbeatsOf(query, workload)
    simulator.produce(heartbeats.map((it) => placed(it, -1)))
    // A row that is ahead of the clock would advance no time.
    await simulator.advanceWallClockTime(Math.max(0, heartbeats[0]!.time - simulator.now), true)
  } else if (query.waitsForWindows) {
    earlyRows = readRows()
    // All input has arrived under the default settings. Only the clock can close the last windows.
    simulator.reconfigure({ idleWatermarkLagMs: spanMs })
    await simulator.run()
    await closeWindows(simulator, compiled.length)
  }
  const hasEmptyPartition = (source: Source) =>
    new Set(simulator.records(source.name).map(({ partition }) => partition)).size <
    placement.countOf(source)
  const conditions = [
    placement.conditions,
    [...(disk?.conditions ?? [])],
    sources.some(hasEmptyPartition) ? 'partitions without records' : [],
    simulator.kills.total > 0 ? 'kills' : [],
    simulator.kills.betweenSlices > 0 ? 'kills between slices' : [],
  ].flat()
  return { rows: readRows(), earlyRows, reports: reportsOf(simulator, events), conditions }
}

async function closeWindows(simulator: TaskSimulator, queryCount: number): Promise<void> {
  const kills = simulator.kills.total
  // The results of one query end the idleness of the next.
  for (let day = 0; day < queryCount; day++) await simulator.advanceWallClockTime(dayMs)
  if (simulator.kills.total === kills) return
  // A task that has restarted waits for the whole lag again before it follows the clock.
  simulator.stopKills()
  await closeWindows(simulator, queryCount)
}

function declare(source: Source, { hasWatermarks, disorderMs }: Workload): string {
  const { name, isTable, timeType, evolves } = source
  const [key, ...values] = sourceColumns.map(({ name, type }) => `${name} ${type}`)
  const time = timeType ? 'TS' : 'ROWTIME'
  const hasWatermark = hasWatermarks && !isTable
  const columns = [
    `${key} ${isTable ? 'PRIMARY KEY' : 'KEY'}`,
    values,
    `TS ${timeType ?? 'BIGINT'}`,
    hasWatermark ? `WATERMARK FOR ${time} AS ${time} - INTERVAL '${disorderMs}' MILLISECOND` : [],
  ].flat()
  const properties = [
    `KAFKA_TOPIC = '${name}'`,
    timeType && !hasWatermark ? "TIMESTAMP = 'TS'" : [],
    evolves ? "VALUE_FORMAT = 'AVRO'" : [],
  ].flat()
  return `CREATE ${isTable ? 'TABLE' : 'STREAM'} ${name} (${columns}) WITH (${properties});`
}

export function recordOf(random: SeededRandom, event: Event, index: number): SimulatedInput {
  const { source, time, key, values } = event
  const json = (value: unknown) => (value === null ? null : Buffer.from(JSON.stringify(value)))
  const fields = values?.map((value, position) => [sourceColumns[position + 1]!.name, value])
  const row = fields ? { ...Object.fromEntries(fields), TS: time } : null
  return {
    topic: source.name,
    key: json(key),
    value: row && source.evolves ? encodeAvro(random, event) : json(row),
    timestamp: source.timeType ? startTime : time,
    headers: [{ key: eventHeader, value: json(index) }],
  }
}

/** Only committed reports count. A row that another query has written keeps its event's header. */
function reportsOf(simulator: TaskSimulator, events: readonly Event[]): Report[] {
  const headerOf = (record: StoredRecord | undefined, name: string) =>
    record?.headers.findLast(({ key }) => key === name)?.value?.toString()
  const read = (kind: Report['kind'], prefix: string) =>
    simulator.records(kind).flatMap((report): Report[] => {
      const detail = (name: string) => headerOf(report, prefix + name)
      // Such a row is kept, so the final result must have it.
      if (detail('reason') === 'versionSkipped') return []
      const details = report.headers.filter(
        ({ key }) => key.startsWith(prefix) && !/stack/.test(key),
      )
      const text = details.map(({ value }) => value).join(' ')
      const first = BigInt(detail('offset')!)
      const last = BigInt(/to (\d+) of \S+ were deleted/.exec(text)?.[1] ?? first)
      const inputs = simulator
        .records(detail('topic')!)
        .filter(({ partition }) => partition === Number(detail('partition')))
        .filter(({ offset }) => offset >= first && offset <= last)
      return (inputs.length > 0 ? inputs : [undefined]).map((input) => ({
        kind,
        event: events[Number(headerOf(input, eventHeader))],
        text,
      }))
    })
  return [...read('late', '__streams.late.'), ...read('failed', '__streams.errors.')]
}

/** The result of `query`, given the records of its sink. */
export function rowsOf(records: readonly SinkRecord[], sink: Sink, query: Query): unknown[][] {
  return (query.isAppendOnly ? records : latestOf(records))
    .filter(({ value }) => value !== null)
    .map((record) => rowOf(record, sink, query))
}

/** Compacts each partition, so that a key in two partitions shows as two rows. */
export function latestOf(records: readonly SinkRecord[]): SinkRecord[] {
  const idOf = ({ partition, key }: SinkRecord) => `${partition} ${key?.toString('hex')}`
  return [...new Map(records.map((record) => [idOf(record), record])).values()]
}

function rowOf({ key, value }: SinkRecord, { columns, window }: Sink, query: Query) {
  const names = columns.filter(({ role }) => role === 'key').map(({ name }) => name)
  const windowBytes = window === undefined ? 0 : window.type === 'SESSION' ? 16 : 8
  const parsed = key && JSON.parse(key.toString('utf8', 0, key.length - windowBytes))
  const fields = {
    ...(names.length === 1 ? { [names[0]!]: parsed } : parsed),
    ...JSON.parse(`${value}`),
  }
  return query.columns.map(({ name }) => fields[name] ?? null)
}
