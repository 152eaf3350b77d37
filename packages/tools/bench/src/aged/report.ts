/** The report of `aged`: one row per operation, and a summary with one column per run. */
import { type Field, table, type View } from '@naru/cli-kit'
import type { SizeName } from './sizes.ts'
import type { Waits } from './unrelated-client/index.ts'

/** What an operation reports about itself. */
export interface Outcome {
  readonly note?: string
  /** Why the cluster did not accept all of the operation. */
  readonly rejection?: string
  /** Milliseconds from a kill until the last write, commit or InitProducerId has succeeded. */
  readonly stallsMs?: Readonly<Record<'write' | 'commit' | 'transaction', number>>
  /** The CPU seconds that a restarted broker has used since its start. */
  readonly restartCpuS?: number
}

export interface Row extends Outcome {
  readonly cluster: string
  readonly size: SizeName
  /** Only during `operate` is the unrelated client unrelated to all that happens. */
  readonly phase: 'build' | 'operate' | 'kill' | 'recover'
  readonly operation: string
  readonly seconds: number
  readonly waits: Waits
  /** CPU seconds of the load generator and the unrelated client. */
  readonly clientCpuS: number
  /** The running brokers whose process is known. Memory is the peak during the operation. */
  readonly brokers: readonly { readonly cpuS: number; readonly residentMb: number }[]
}

type Measure = (row: Row) => number | undefined

interface SummaryLine {
  readonly metric: string
  /** By the name of the run. */
  readonly values: Readonly<Record<string, string>>
}

const waitMs: Measure = ({ waits }) => Math.round(Math.max(...Object.values(waits)))
const residentMb: Measure = ({ brokers }) => maxOf(brokers.map((broker) => broker.residentMb))
const cpuS: Measure = ({ brokers }) =>
  brokers.length === 0 ? undefined : rounded(brokers.reduce((sum, broker) => sum + broker.cpuS, 0))
const cores: Measure = (row) => rounded((cpuS(row) ?? Number.NaN) / row.seconds)
const restartCpuS: Measure = (row) => rounded(row.restartCpuS)
const stallMs =
  (kind: keyof NonNullable<Row['stallsMs']>): Measure =>
  ({ stallsMs }) =>
    stallsMs && Math.round(stallsMs[kind])

export const agedView: View<Row> = {
  kind: 'AgedBenchmark',
  name: ({ operation }) => operation,
  fields: [
    { name: 'cluster', type: 'string', value: ({ cluster }) => cluster },
    { name: 'size', type: 'string', value: ({ size }) => size },
    {
      name: 'phase',
      type: 'string: build, operate, kill or recover',
      in: 'wide',
      value: ({ phase }) => phase,
    },
    { name: 'operation', type: 'string', value: ({ operation }) => operation },
    { name: 'seconds', type: 'double', value: ({ seconds }) => rounded(seconds) },
    { name: 'waitMs', type: 'int32: the longest wait of the unrelated client', value: waitMs },
    ...(['apiVersions', 'produce', 'commit'] as const).map(
      (kind): Field<Row> => ({
        name: `${kind}WaitMs`,
        type: 'int32',
        in: 'wide',
        value: ({ waits }) => Math.round(waits[kind]),
      }),
    ),
    { name: 'cpuS', type: 'double: CPU seconds of all brokers', value: cpuS },
    {
      name: 'brokerCpuS',
      type: 'double[]',
      in: 'wide',
      value: ({ brokers }) => brokers.map((broker) => rounded(broker.cpuS)),
    },
    { name: 'clientCpuS', type: 'double', in: 'wide', value: (row) => rounded(row.clientCpuS) },
    { name: 'residentMib', type: 'int32: the peak of the largest broker', value: residentMb },
    ...(['write', 'commit', 'transaction'] as const).map(
      (kind): Field<Row> => ({
        name: `${kind}StallMs`,
        type: 'int32',
        in: 'json',
        value: stallMs(kind),
      }),
    ),
    { name: 'restartCpuS', type: 'double', in: 'json', value: restartCpuS },
    { name: 'rejection', type: 'string', in: 'json', value: ({ rejection }) => rejection },
    { name: 'note', type: 'string', value: noteOf },
  ],
}

/** Each is the maximum of a measure over the operations, or phases, that it names. */
const metrics: readonly (readonly [string, Measure, ...string[]])[] = [
  ['Longest wait of the unrelated client (ms)', waitMs, 'operate'],
  ['Longest wait while the state is built (ms)', waitMs, 'build'],
  ['Longest wait while a broker returns (ms)', waitMs, 'recover'],
  ['Memory per broker (MiB)', residentMb, 'build', 'operate', 'kill', 'recover'],
  ['CPU until the large group is stable (s)', cpuS, 'group-start'],
  ['CPU of its rolling deployment (s)', cpuS, 'group-deployment'],
  ['CPU until the classic group is stable (s)', cpuS, 'classic-start'],
  ['Commits resume after a kill (ms)', stallMs('commit'), 'kill-broker', 'kill-controller'],
  [
    'Transactions resume after a kill (ms)',
    stallMs('transaction'),
    'kill-broker',
    'kill-controller',
  ],
  ['CPU of a restart, until ready (s)', restartCpuS, 'restart'],
  ['CPU of a restart, until it leads again (s)', restartCpuS, 'rejoin'],
  ['Write stall, broker killed (ms)', stallMs('write'), 'kill-broker'],
  ['Write stall, controller killed (ms)', stallMs('write'), 'kill-controller'],
  ['Write stall, broker killed early (ms)', stallMs('write'), 'early-kill-broker'],
  ['Write stall, controller killed early (ms)', stallMs('write'), 'early-kill-controller'],
  ['CPU without consumers (cores)', cores, 'idle'],
  ['CPU with idle consumers (cores)', cores, 'idle-consumers'],
  ['Reconnect storm (s)', ({ seconds }) => rounded(seconds), 'reconnect'],
]

/** A value is marked if one of its operations was rejected, since less work flatters it. */
function summaryOf(rows: readonly Row[]): SummaryLine[] {
  const runs = [...Map.groupBy(rows, runOf)]
  return metrics.map(([metric, measure, ...names]) => {
    const values = runs.map(([run, all]) => {
      const own = all.filter(
        ({ phase, operation }) => names.includes(phase) || names.includes(operation),
      )
      const isRejected = own.some(({ rejection }) => rejection !== undefined)
      const value = maxOf(own.map(measure)) ?? 'not measured'
      return [run, `${value}${isRejected ? ' (rejected)' : ''}`] as const
    })
    return { metric, values: Object.fromEntries(values) }
  })
}

export function formatSummary(rows: readonly Row[]): string {
  const runs = [...new Set(rows.map(runOf))]
  const view: View<SummaryLine> = {
    kind: agedView.kind,
    name: ({ metric }) => metric,
    fields: [
      { name: 'metric', type: 'string', value: ({ metric }) => metric },
      ...runs.map(
        (name): Field<SummaryLine> => ({
          name,
          type: 'string',
          value: ({ values }) => values[name],
        }),
      ),
    ],
  }
  return table(view, summaryOf(rows), 'table')
}

/** A row as one line of progress. */
export function formatRow(row: Row): string {
  const usage = row.brokers.length === 0 ? [] : [`${cpuS(row)} s of CPU`, `${residentMb(row)} MiB`]
  const waits = Object.entries(row.waits).map(([kind, ms]) => `${kind} ${Math.round(ms)}`)
  const parts = [
    `${rounded(row.seconds)} s`,
    `waits in ms: ${waits.join(', ')}`,
    ...usage,
    noteOf(row),
  ]
  return `${row.operation}: ${parts.filter((part) => part !== '').join('; ')}`
}

function runOf({ cluster, size }: Row): string {
  return `${cluster} ${size}`
}

function noteOf(row: Row): string {
  const stalls = Object.entries(row.stallsMs ?? {}).map(([kind, ms]) => `${kind} ${Math.round(ms)}`)
  return [
    row.note,
    stalls.length > 0 && `stalls in ms: ${stalls.join(', ')}`,
    row.restartCpuS !== undefined && `${restartCpuS(row)} s of CPU since the restart`,
    row.rejection !== undefined && `rejected: ${row.rejection}`,
  ]
    .filter((part) => typeof part === 'string')
    .join('; ')
}

function maxOf(values: readonly (number | undefined)[]): number | undefined {
  const known = values.filter((value) => value !== undefined)
  return known.length === 0 ? undefined : Math.max(...known)
}

/** Rounds to two decimal places. */
function rounded(value: number | undefined): number | undefined {
  return value === undefined || Number.isNaN(value) ? undefined : Math.round(value * 100) / 100
}
