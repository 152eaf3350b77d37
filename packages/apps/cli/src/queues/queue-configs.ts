/**
 * The group configs that the `queue` commands use. A share group has Kafka's defaults, or with
 * `naru.share.defaults=queue` those of a job queue, such as retries with backoff. If the first
 * member of a group is a Naru worker, it selects the latter.
 */
import { type Client, type ConfigView, type GroupView, NaruError } from '@naru/client'

export const configKeys = {
  defaults: 'naru.share.defaults',
  offsetReset: 'share.auto.offset.reset',
  paused: 'naru.share.paused',
  rate: 'naru.share.max.records.per.second',
  backoff: 'naru.share.retry.backoff.ms',
  maxBackoff: 'naru.share.retry.backoff.max.ms',
  deadLetterTopic: 'errors.deadletterqueue.topic.name',
  copiesRecord: 'errors.deadletterqueue.copy.record.enable',
  /** A config of the dead-letter topic. */
  acceptsDeadLetters: 'errors.deadletterqueue.group.enable',
} as const

/** The configs that apply to a share group. */
export interface QueueConfigs {
  readonly all: readonly ConfigView[]
  readonly overrides: Readonly<Record<string, string | null>>
}

export async function describeConfigs({ admin }: Client, name: string): Promise<QueueConfigs> {
  const all = (await admin.configs.describe({ kind: 'group', name })).filter((config) =>
    /^(naru\.share|share|errors\.deadletterqueue)\./.test(config.name),
  )
  const overrides = all.filter(({ source }) => source === 'group')
  return { all, overrides: Object.fromEntries(overrides.map((entry) => [entry.name, entry.value])) }
}

/** Undefined if the user may not describe them. */
export function findConfigs(client: Client, name: string): Promise<QueueConfigs | undefined> {
  return describeConfigs(client, name).catch((error: unknown) => {
    if (!NaruError.is(error) || error.kafka?.name !== 'GROUP_AUTHORIZATION_FAILED') throw error
    return undefined
  })
}

/** The epoch of a share group that a seek has created, and that has never had a member. */
const initialEpoch = 1

/**
 * Whether the next worker would give the group the defaults of a queue. With Apache Kafka, it does
 * so only for a group that does not exist.
 */
export function awaitsDefaults(group: GroupView | undefined, { all }: QueueConfigs): boolean {
  const defaults = all.find(({ name }) => name === configKeys.defaults)
  if (defaults === undefined) return group === undefined
  return defaults.source !== 'group' && (group === undefined || group.epoch === initialEpoch)
}
