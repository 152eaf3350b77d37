/** The settings of the connectors, which the seeds of a round share. */
import type { Settings } from '../connect-cluster.ts'
import { Choices } from './subject.ts'

/** The seeds of a round have the same quotient, so that one of them alone has the same settings. */
export const seedsPerRound = 50

export type Fault = 'kill' | 'pause sources' | 'pause sinks' | 'registry outage' | 'no fault'

export interface RoundSettings {
  readonly isAvro: boolean
  readonly isExactlyOnce: boolean
  readonly tolerance: 'none' | 'all'
  readonly hasSmallBatches: boolean
  /** Whether PostgreSQL's publication is FOR ALL TABLES, instead of the default. */
  readonly publishesAllTables: boolean
  /** Whether a superuser has installed the event triggers that guard the default publication. */
  readonly isGuarded: boolean
  /** The source whose sinks reach PostgreSQL through a pooler. */
  readonly pooledSource: 'postgres' | 'mysql'
  readonly tasks: number
  readonly outage: 'refused' | '503' | '404'
  /** One for each phase from the third on. */
  readonly faults: readonly Fault[]
}

/** The first round has the defaults. The periods of the settings differ, so that all combine. */
export function settingsOf(seed: number): RoundSettings {
  const round = Math.floor(seed / seedsPerRound)
  const faults = ['kill', 'pause sources', 'pause sinks', 'registry outage', 'no fault'] as const
  return {
    isAvro: round % 5 !== 3,
    isExactlyOnce: round % 2 === 1,
    tolerance: round % 4 === 1 || round % 4 === 2 ? 'all' : 'none',
    hasSmallBatches: [1, 4, 6].includes(round % 7),
    publishesAllTables: round % 9 === 8,
    isGuarded: [1, 3, 5, 6].includes(round % 9),
    pooledSource: (round % 11) % 2 === 0 ? 'postgres' : 'mysql',
    tasks: 1 + (round % 3),
    outage: (['404', 'refused', '503'] as const)[Math.floor(round / 2) % 3] ?? '404',
    faults: new Choices(round).shuffled(faults),
  }
}

export function featuresOf(settings: RoundSettings): string[] {
  const { isAvro, isExactlyOnce, tolerance, hasSmallBatches, tasks, outage } = settings
  return [
    ...(isAvro ? ['Avro', `registry outage: ${outage}`] : ['JSON']),
    isExactlyOnce ? 'exactly once' : 'at least once',
    `errors.tolerance=${tolerance}`,
    hasSmallBatches ? 'small batches' : 'large batches',
    settings.publishesAllTables ? 'publication of all tables' : 'default publication',
    settings.isGuarded ? 'event triggers' : 'no event triggers',
    `pooler for the copies of ${settings.pooledSource}`,
    `tasks.max=${tasks}`,
  ]
}

/** A topic has 1 to 4 partitions, by the last digit of its seed. */
const partitioning: Settings = {
  'topic.creation.default.partitions': '3',
  'topic.creation.default.replication.factor': '1',
  'topic.creation.groups': 'p1,p2,p4',
  ...Object.fromEntries(
    Object.entries({ 1: '05', 2: '168', 4: '27' }).flatMap(([count, digits]) => [
      [
        `topic.creation.p${count}.include`,
        `.*case\\d*[${digits}]x.*${count === '1' ? ',.*marker' : ''}`,
      ],
      [`topic.creation.p${count}.partitions`, count],
    ]),
  ),
}

function commonConfig(settings: RoundSettings, registryUrl: string | undefined): Settings {
  const converters = ['key', 'value'].flatMap((part) => [
    [`${part}.converter`, 'AvroConverter'],
    [`${part}.converter.schema.registry.url`, registryUrl],
  ])
  return {
    ...(registryUrl !== undefined && Object.fromEntries(converters)),
    'errors.tolerance': settings.tolerance,
    'errors.log.enable': 'true',
    'errors.log.include.messages': 'true',
  }
}

/** Only the relational connectors have a `registryUrl`. */
export function sourceConfig(
  settings: RoundSettings,
  isRelational: boolean,
  registryUrl: string | undefined,
): Settings {
  const small = { 'max.batch.size': '3', 'incremental.snapshot.chunk.size': '4' }
  return {
    ...commonConfig(settings, registryUrl),
    ...(isRelational && partitioning),
    ...(isRelational && settings.hasSmallBatches && small),
    ...(registryUrl !== undefined && { 'schema.name.adjustment.mode': 'avro' }),
  }
}

export function sinkConfig(settings: RoundSettings, registryUrl: string | undefined): Settings {
  return {
    ...commonConfig(settings, registryUrl),
    'tasks.max': String(settings.tasks),
    'consumer.override.metadata.max.age.ms': '1500',
    ...(settings.hasSmallBatches && { 'consumer.override.max.poll.records': '3' }),
  }
}
