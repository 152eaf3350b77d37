/** Runs the incidents of some seeds, which share a broker, a worker and the servers. */
import { setTimeout as pause } from 'node:timers/promises'
import { SerialQueue } from '@naru/async'
import { eventually } from '../../../support/eventually.ts'
import { ConnectCluster, longTimeouts } from '../../connect-cluster.ts'
import { settingsOf } from '../settings.ts'
import type { SqlStore } from '../sql-store.ts'
import { Choices } from '../subject.ts'
import type { Servers } from '../subjects.ts'
import { runFailover, seedsPerFailover } from './failovers.ts'
import { findLeaks, runHiddenColumn } from './hidden-columns.ts'
import { Incident, type Stage } from './incident.ts'
import { runOutboxes } from './outboxes.ts'

/** For each kind of incident, the kinds of sources. */
export const sourcesByKind: Readonly<Record<string, readonly string[]>> = {
  'hidden-columns': ['postgres', 'mysql'],
  outboxes: ['postgres', 'mysql'],
  failovers: ['postgres'],
}

export interface IncidentOptions {
  readonly kinds: readonly string[]
  readonly sources: readonly string[]
  /** The features to omit. */
  readonly excluded?: RegExp | undefined
  /** Receives the log of the worker. */
  readonly log?: ((text: string) => void) | undefined
}

/** An incident mostly waits. PostgreSQL's default allows ten replication connections. */
const concurrency = 6

/** The seeds must have the same settings. */
export async function runIncidents(
  servers: Servers,
  seeds: readonly number[],
  { kinds, sources, excluded, log }: IncidentOptions,
): Promise<Incident[]> {
  const pairs = kinds.flatMap((kind) =>
    sources.flatMap((source) => (sourcesByKind[kind]?.includes(source) ? { kind, source } : [])),
  )
  if (pairs.length === 0) return []
  const { isExactlyOnce } = settingsOf(seeds[0] ?? 0)
  await using target = await servers.createSqlStore('postgres')
  await using cluster = await ConnectCluster.start({
    settings: {
      ...longTimeouts,
      'offset.flush.interval.ms': '400',
      'exactly.once.source.support': isExactlyOnce ? 'enabled' : 'disabled',
    },
  })
  using cleanup = new DisposableStack()
  cleanup.defer(() => log?.(cluster.worker.log))
  const stage = { cluster, isExactlyOnce, target, reads: new SerialQueue() }
  const incidents = pairs.flatMap(({ kind, source }) =>
    seeds.map(
      (seed) => new Incident(stage, kind, source, new Choices(seed, [excluded ?? []].flat())),
    ),
  )
  const queue = incidents.values().filter(({ kind }) => kind !== 'failovers')
  const failovers = Map.groupBy(
    incidents.filter(({ kind }) => kind === 'failovers'),
    ({ choices }) => Math.floor(choices.seed / seedsPerFailover),
  )
  await Promise.all([
    ...Array.from({ length: concurrency }, async () => {
      for (const incident of queue) await runAlone(servers, stage, incident)
    }),
    Array.fromAsync(failovers.values(), (group) => runFailover(stage, group)),
  ])
  await findLeaks(stage, incidents)
  return incidents
}

async function runAlone(servers: Servers, stage: Stage, incident: Incident): Promise<void> {
  const { choices, database, kind } = incident
  const isPostgres = database === 'postgres'
  const publishesAllTables = isPostgres && choices.uses('publication of all tables', 0.2)
  const isGuarded = isPostgres && !publishesAllTables && choices.uses('event triggers', 0.3)
  const publication = { publishesAllTables, isGuarded }
  await using store = await servers.createSqlStore(database, publication)
  await incident.attempt(() =>
    kind === 'outboxes'
      ? runOutboxes(incident, store, stage, publication)
      : runHiddenColumn(incident, store),
  )
  await incident.deleteConnectors()
  if (isPostgres) await dropSlot(store)
}

async function dropSlot({ database }: SqlStore): Promise<void> {
  const drop = `SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots
    WHERE database = current_database()`
  // A failed incident may have left its transaction open, and the task takes a moment to stop.
  await database.sql('ROLLBACK')
  await eventually('an unused slot', () => database.sql(drop).catch(() => pause(200, undefined)))
}
