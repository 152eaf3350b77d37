/** Warns of how Apache Kafka will differ from Naru after a rollback. */
import { pluralize } from '@naru/base'
import { formatPartition, type TopicPartition } from '@naru/client'
import type { GroupComparison } from '../comparison/group-comparison.ts'
import { known, type Result } from '../comparison/result.ts'
import type { Observation, TopicComparison } from '../comparison/topic-comparison.ts'
import type { ForeignRecords } from '../store.ts'
import { configChanges, configValue, hasLogAppendTime } from '../sync/topic-configs.ts'
import { listed } from '../sync/warnings.ts'
import { describeForeignRecords, maxForeignRecords } from './foreign-records.ts'

/** The offset of a group in one partition. */
export interface Reader {
  readonly groupId: string
  readonly source: bigint
  /** Undefined if the offset cannot be translated. */
  readonly target: bigint | undefined
}

export function foreignFindings(
  at: TopicPartition,
  foreign: Result<ForeignRecords>,
  readers: readonly Reader[],
): string[] {
  if (foreign instanceof Error)
    return [`Cannot check ${formatPartition(at)} for other producers: ${foreign.message}`]
  const { count, first, last } = foreign
  if (count === 0) return []
  const effects = readers.flatMap(({ groupId, target }) => {
    if (target === undefined) return []
    if (target <= first) return `group ${groupId} will read them`
    const skipsAll = target > last && count < maxForeignRecords
    return `group ${groupId} will skip ${skipsAll ? 'them' : `those below offset ${target}`}`
  })
  return [[describeForeignRecords(at, foreign), ...effects].join('; ')]
}

/**
 * Reports the records that Naru deleted before they were copied, unless every group had consumed
 * them. Kafka Streams, for one, routinely deletes consumed records from its repartition topics.
 */
export function lossFindings(
  at: TopicPartition,
  { count, end }: { readonly count: number; readonly end: number },
  readers: readonly Reader[],
): string[] {
  const isConsumed = readers.length > 0 && readers.every(({ source }) => source >= end)
  if (count === 0 || isConsumed) return []
  return [
    `Naru has deleted ${pluralize(count, 'offset')} of ${formatPartition(at)} below offset ${end} before they were copied, so Kafka lacks their records`,
  ]
}

/** A rollback copies no config to an existing topic, because a config can delete records. */
export function configFindings({ topic, source, target }: TopicComparison): string[] {
  const [naru, kafka] = [known(known(source)?.configs), known(known(target)?.configs)]
  if (naru === undefined || kafka === undefined) return []
  const changes = configChanges(naru, kafka, { mode: 'rollback', isNaruTarget: false })
  const findings = Object.keys(changes).flatMap((name) => {
    const [value, kept] = [configValue(naru, name), configValue(kafka, name)]
    // An older Kafka does not know every config.
    if (value === kept || kept === '') return []
    return `Topic ${topic} keeps ${name}=${kept} on Kafka, but has ${value} on Naru`
  })
  if (hasLogAppendTime(kafka))
    findings.push(`Topic ${topic} uses LogAppendTime, so its records get new timestamps on Kafka`)
  return findings
}

export function groupConfigFindings(
  { source, target }: Pick<Observation, 'source' | 'target'>,
  groups: readonly GroupComparison[],
): string[] {
  const unread = [source, target].map((it) => it.groupConfigs).find((it) => it instanceof Error)
  if (unread !== undefined && known(source.topics) && groups.length > 0)
    return [`Group configs are not compared: ${unread.message}`]
  const differing = groups.flatMap(({ groupId }) => {
    const [naru = {}, kafka = {}] = [source, target].map(({ groupConfigs }) =>
      known(known(groupConfigs)?.get(groupId)),
    )
    return Object.keys(naru)
      .filter((name) => naru[name] !== kafka[name])
      .map((name) => `${name} of ${groupId}`)
  })
  return listed('These group configs are not copied to Kafka', differing)
}
