/**
 * The joins of a stream with a table or a global table. Each stream record looks up one row, and
 * the option `asOf` decides which (see `TableJoined`). With `eventTime`, it is the version of the
 * row that was valid at the record's timestamp, which version-store.ts keeps.
 */
import { checkInteger, TopologyError } from '../errors.ts'
import type { NodeContext } from '../processor/node-context.ts'
import type { LookupTiming, ProcessorTiming } from '../topology/graph.ts'
import {
  derive,
  type GlobalFlow,
  type Operator,
  type StreamFlow,
  type TableFlow,
  type TableView,
} from './graph-builder.ts'
import type { GlobalJoined, Joiner, JoinType, TableJoined } from './options.ts'
import { alignedWith, apply, partitionedByKey } from './stateless.ts'
import { storeView } from './tables.ts'
import { defaultHistoryRetentionMs, JoinVersionStore } from './version-store.ts'

type Options<K> = TableJoined<K, unknown>

interface Lookup<K, L> extends Partial<GlobalJoined<K, L, unknown>> {
  readonly view: TableView
  readonly versionStore?: JoinVersionStore
  readonly onBeforeFirstVersion?: Options<K>['onBeforeFirstVersion']
  readonly onUnmatched?: Options<K>['onUnmatched']
  readonly timing?: Partial<ProcessorTiming>
  /** Whether the join is right only if both topics are sorted by time. It warns if they are not. */
  readonly reliesOnOrder?: boolean
}

function logBeforeFirstVersion(context: NodeContext, timestamp: number): void {
  const { applicationId, name: operator, task } = context
  const hint = "If the table lacks its earlier versions, join with asOf: 'processingTime'"
  const details = { applicationId, operator, task: task.id, timestamp, hint }
  task.options.logger?.warn('streams-join-before-first-version', details)
}

function logLaterVersion({ applicationId, name: operator, task }: NodeContext, timestamp: number) {
  const hint = "With asOf: 'streamTime', both topics must be sorted by timestamp"
  const details = { applicationId, operator, task: task.id, timestamp, hint }
  task.options.logger?.warn('streams-join-later-version', details)
}

function lookUp<K, L, R>(
  type: JoinType,
  stream: StreamFlow,
  joiner: Joiner<K, L, R, unknown>,
  options: Lookup<K, L>,
): StreamFlow {
  const { name, key: keyOf, view, timing = {} } = options
  const operator: Operator<K, L> = (context) => {
    const lookup = view.open(context)
    const versionStore = options.versionStore?.open(context)
    const { onBeforeFirstVersion = (time) => logBeforeFirstVersion(context, time) } = options
    let hasWarned = false
    return {
      init: () => versionStore?.start(context.time, onBeforeFirstVersion),
      process(record) {
        const { key, value, timestamp } = record
        const tableKey = keyOf === undefined || value === null ? key : (keyOf(key, value) ?? null)
        if (value === null || (tableKey === null && type === 'inner')) {
          context.countDropped(value === null ? 'nullValue' : 'nullKey')
          return
        }
        versionStore?.seek(timestamp)
        const row = tableKey === null ? null : lookup(tableKey)
        if (versionStore?.lateReason) {
          context.task.lateRecords.add(context.name, timestamp, versionStore.lateReason)
          return
        }
        if (options.reliesOnOrder && row !== null && row.timestamp > timestamp && !hasWarned) {
          hasWarned = true
          logLaterVersion(context, timestamp)
        }
        if (row === null && type === 'inner') return options.onUnmatched?.(key)
        context.emit(derive(record, key, joiner(value, (row?.value ?? null) as R, key)))
      },
    }
  }
  return apply(
    stream,
    { kind: 'global-join', changes: 'value', operator, timing },
    { name, stores: view.stores },
  )
}

export function joinGlobal<K, L, R>(
  type: JoinType,
  stream: StreamFlow,
  table: GlobalFlow,
  joiner: Joiner<K, L, R, unknown>,
  options: Partial<GlobalJoined<K, L, unknown>> & Options<K>,
): StreamFlow {
  checkAsOf(options, options.asOf ?? 'processingTime', ['processingTime'], 'a global table')
  const { name, key } = options
  return lookUp(type, stream, joiner, { name, ...(key && { key }), view: storeView(table.store) })
}

function checkAsOf<K>(options: Options<K>, asOf: string, allowed: string[], subject: string) {
  if (!allowed.includes(asOf))
    throw new TopologyError(`asOf must be ${allowed.join(' or ')} for ${subject}, got ${asOf}`)
  for (const option of ['historyRetentionMs', 'graceMs'] as const) {
    if (options[option] === undefined || asOf === 'eventTime') continue
    throw new TopologyError(`${option} requires asOf eventTime, got ${asOf} for ${subject}`)
  }
}

export function joinStreamTable<K, L, R>(
  type: JoinType,
  stream: StreamFlow,
  table: TableFlow,
  joiner: Joiner<K, L, R, unknown>,
  options: Options<K>,
): StreamFlow {
  const { graph } = stream
  const name = graph.name('lookup-join', options)
  const keyed = { ...stream, keySerde: stream.keySerde ?? table.keySerde }
  const moved = { ...options, keepNullKeys: type === 'left' }
  const partitioned = partitionedByKey(keyed, name, moved)
  // Aligning may repartition the stream. It is skipped without a known value serde, because the
  // default one may not suit values that the application never asked to serialize.
  const hasSerde = (options.valueSerde ?? stream.valueSerde) !== undefined
  const input = hasSerde ? alignedWith(partitioned, table, name, moved) : partitioned
  graph.topology.copartition([input.node, table.node])
  const current = table.view()
  // If the stream and the table read the same topic, one record both updates the table and is
  // joined. By default, the order of the log then decides which row it gets, and not event time.
  const isOwnTable = graph.topology.sharesTopic(input.node, table.node)
  const needsVersions = (options.historyRetentionMs ?? options.graceMs) !== undefined
  const isVersioned = needsVersions || (current.asOf !== undefined && !isOwnTable)
  const {
    asOf = isVersioned ? 'eventTime' : 'streamTime',
    onBeforeFirstVersion,
    onUnmatched,
  } = options
  const unversioned = ['processingTime', 'streamTime']
  if (current.asOf === undefined)
    checkAsOf(options, asOf, unversioned, 'a windowed or suppressed table')
  else checkAsOf(options, asOf, ['eventTime', ...unversioned], name)
  const join = (view: TableView, lookup?: LookupTiming, own?: Partial<Lookup<K, L>>) =>
    lookUp(type, input, joiner, {
      ...own,
      name,
      view,
      onUnmatched,
      timing: { order: 'lookup', lookup },
    })
  if (asOf === 'streamTime') return join(current, undefined, { reliesOnOrder: true })
  if (asOf === 'processingTime' || current.asOf === undefined)
    return join(current, { graceMs: undefined, versionedBy: [] })
  const {
    historyRetentionMs = defaultHistoryRetentionMs,
    graceMs = 0,
    firstVersionBefore = 0,
  } = options
  checkInteger('historyRetentionMs', historyRetentionMs, 0)
  checkInteger('graceMs', graceMs, 0)
  const versionStore = new JoinVersionStore(graph, name, {
    retentionMs: historyRetentionMs,
    firstVersionBefore,
  })
  const view = current.asOf(versionStore)
  for (const writer of versionStore.writers) graph.requireVersions(writer)
  return join(
    view,
    { graceMs, versionedBy: versionStore.writers },
    { versionStore, onBeforeFirstVersion },
  )
}
