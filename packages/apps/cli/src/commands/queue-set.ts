import { printRows, skipIfRequested, usageError, type View, warn } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import {
  clientCommand,
  dryRunOption,
  duration,
  examples,
  ifExistsOption,
  integer,
  keyValue,
  Option,
} from '@naru/cli-kit/program'
import type { Client, GroupView } from '@naru/client'
import { deadLetterTopicConfigs, queueDefaults } from '@naru/model'
import {
  type ConfigChange,
  changeFields,
  changesOf,
  formatChanges,
} from '../cluster/config-changes.ts'
import { queueType } from '../cluster/resource-types.ts'
import { backoffWarning, describeDeadLetterTopic, isCompacted } from '../queues/config-warnings.ts'
import { awaitsDefaults, configKeys, describeConfigs } from '../queues/queue-configs.ts'
import { parseRate } from '../queues/rate.ts'
import { isMissingGroup, rejectOtherGroup } from '../queues/require-queue.ts'

interface Change extends ConfigChange {
  readonly resource: 'group' | 'topic'
  readonly name: string
}

const view: View<Change> = {
  kind: 'QueueChange',
  name: ({ name }) => name,
  fields: [
    { name: 'resource', type: 'string', value: ({ resource }) => resource },
    { name: 'name', type: 'string', value: ({ name }) => name },
    ...changeFields,
  ],
}

const newGroupNote = `The group has had no member yet. If the first is a Naru worker, the configs that are not set get
the defaults of a queue, and otherwise those of Kafka.
`

export const command = clientCommand('set', view)
  .description('alter the configs of a queue: key=value sets, key= resets to the default')
  .argument('<group>')
  .argument('[settings...]')
  .option('--attempts <n>', 'deliveries before a record is given up', integer('--attempts', 1))
  .option('--backoff <duration>', 'wait after a first failure, then doubled', duration('--backoff'))
  .option('--max-backoff <duration>', 'longest wait between attempts', duration('--max-backoff'))
  .option('--rate <limit>', 'deliveries to all workers: 10/s, 30/m, 100/h or none', parseRate)
  .addOption(
    new Option('--order <order>', 'with key, deliver the records of a key one at a time').choices([
      'none',
      'key',
    ]),
  )
  .option(
    '--dead-letters <topic>',
    'copy failed records to this topic (a queue has dlq.GROUP); creates and enables it',
  )
  .addOption(ifExistsOption(queueType))
  .addOption(dryRunOption('validate and print the changes without applying them'))
  .addHelpText(
    'after',
    examples(
      'naru queue set mailers --attempts 8 --backoff 5s',
      'naru queue set mailers --rate 30/m',
      'naru queue set mailers --order key share.record.lock.duration.ms=60000',
      'naru queue set mailers naru.share.retry.backoff.ms= --dry-run',
    ),
  )

command.action(async (group, assignments, options) => {
  const { format, deadLetters: topic, dryRun: isDryRun = false } = options
  const flags = Object.entries({
    'share.delivery.count.limit': options.attempts,
    [configKeys.backoff]: options.backoff,
    [configKeys.maxBackoff]: options.maxBackoff,
    [configKeys.rate]: options.rate,
    'naru.share.ordering': options.order,
    [configKeys.deadLetterTopic]: topic,
  }).flatMap(([key, value]) => (value === undefined ? [] : `${key}=${value}`))
  const parse = keyValue('naru queue set')
  const given = [...flags, ...assignments].reduce((previous, text) => parse(text, previous), {})
  if (Object.keys(given).length === 0)
    throw usageError('Specify at least one setting', '`naru queue set --help` shows examples')
  const requested = { ...(topic && { [configKeys.copiesRecord]: 'true' }), ...given }
  const operation = `configure queue ${group}`
  if (await skipIfRequested({ type: queueType, view, options }, group)) return
  return withClient(options, operation, async (client) => {
    await rejectOtherGroup(client, group, operation)
    const { configs } = client.admin
    const resource = { kind: 'group', name: group } as const
    const current = await describeConfigs(client, group)
    const isNew = awaitsDefaults(await findGroup(client, group), current)
    // The group's first member decides whether Kafka's defaults or those of a queue apply (see
    // queue-configs.ts). Until then, the configs in which they differ have no value to show.
    const known = current.all.map(({ name, value, source }) => {
      return { name, value: isNew && source === 'default' && name in queueDefaults ? null : value }
    })
    const changes = changesOf(operation, requested, known)
    const settings = Object.fromEntries(changes.map(({ setting, after }) => [setting, after]))
    // A broker may reject a dead-letter topic until it is enabled, so the rest is validated first.
    const { [configKeys.deadLetterTopic]: _, ...others } = settings
    await configs.alter(resource, topic ? others : settings, { validateOnly: true })
    const enabled = topic ? await enableDeadLetters(client, topic, isDryRun) : []
    if (!isDryRun) await configs.alter(resource, settings)
    const overrides = { ...current.overrides, ...settings }
    const defaults = overrides[configKeys.defaults] ?? (isNew ? 'unknown' : 'kafka')
    const warning = backoffWarning(overrides, defaults)
    if (warning) warn(warning)
    const rows: Change[] = [
      ...enabled,
      ...changes.map((change) => ({ resource: 'group' as const, name: group, ...change })),
    ]
    const text = () =>
      (enabled[0] ? formatChanges(topicSubject(enabled[0]), enabled, isDryRun) : '') +
      formatChanges(group, changes, isDryRun) +
      (defaults === 'unknown' ? newGroupNote : '')
    await printRows(view, rows, { format, text, document: { applied: !isDryRun } })
  })
})

function findGroup({ admin }: Client, group: string): Promise<GroupView | undefined> {
  return admin.groups.describe(group).catch((error: unknown) => {
    if (!isMissingGroup(error)) throw error
    return undefined
  })
}

function topicSubject({ name, before }: Change): string {
  return before === null ? `the new topic ${name}` : name
}

/** Returns no change if the topic is enabled already. `before` is null for a new topic. */
async function enableDeadLetters(
  client: Client,
  name: string,
  validateOnly: boolean,
): Promise<Change[]> {
  await checkPrefix(client, name)
  const { admin } = client
  const setting = configKeys.acceptsDeadLetters
  if ((await admin.findTopic(name)) === undefined) {
    await admin.createTopic(name, { partitions: 1, configs: deadLetterTopicConfigs, validateOnly })
    if (!validateOnly) await admin.describeTopic(name)
    return Object.entries(deadLetterTopicConfigs).map(([setting, after]) => {
      return { resource: 'topic', name, setting, before: null, after }
    })
  }
  const configs = await describeDeadLetterTopic(client, name)
  if (isCompacted(configs)) {
    const hint = 'Compaction would keep only the last dead letter of each key'
    throw usageError(
      `--dead-letters must have cleanup.policy=delete, got the compacted ${name}`,
      hint,
    )
  }
  if (configs[setting] === 'true') return []
  await admin.alterTopicConfigs(name, { [setting]: 'true' }, { validateOnly })
  return [{ resource: 'topic', name, setting, before: 'false', after: 'true' }]
}

/**
 * Rejects a dead-letter topic without the prefix that the brokers require. Apache Kafka accepts
 * such a name, and then gives up failed records without writing their dead letters.
 */
async function checkPrefix({ admin }: Client, topic: string): Promise<void> {
  if (topic.startsWith('dlq.')) return
  const key = `${configKeys.deadLetterTopic}.prefix`
  const [broker] = (await admin.cluster.describe()).brokers.filter(({ isFenced }) => !isFenced)
  const [config] = await admin.configs.describe({ kind: 'broker', name: String(broker?.nodeId) }, [
    key,
  ])
  const prefix = config?.value ?? 'dlq.'
  if (!topic.startsWith(prefix))
    throw usageError(`--dead-letters must start with "${prefix}" (${key}), got "${topic}"`)
}
