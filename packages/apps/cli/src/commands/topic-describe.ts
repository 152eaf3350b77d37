import { pluralize } from '@naru/base'
import {
  describeEach,
  type Format,
  jsonItem,
  parts,
  styled,
  table,
  type View,
  warn,
} from '@naru/cli-kit'
import { requireTopic, withClient } from '@naru/cli-kit/client'
import { clientCommand, examples } from '@naru/cli-kit/program'
import {
  type Client,
  formatPartition,
  NaruError,
  type PartitionView,
  replicationFactorOf,
  type TopicConfigEntry,
  type TopicView,
} from '@naru/client'
import { nodeIdOrNull } from '../cluster/node-id.ts'
import { type PartitionState, statesOf } from '../cluster/partition-state.ts'

type Listed = Pick<
  PartitionView,
  | 'topic'
  | 'partition'
  | 'leader'
  | 'leaderEpoch'
  | 'replicas'
  | 'isr'
  | 'elr'
  | 'minIsr'
  | 'adding'
  | 'removing'
>

type Partition = Listed & {
  readonly states: readonly PartitionState[]
  /** Undefined while the partition has no leader, or that cannot reach its store. */
  readonly start: bigint | undefined
  readonly end: bigint | undefined
}

interface TopicDescription {
  readonly name: string
  readonly topicId: string
  /** Undefined if the user may not read them. */
  readonly settings: readonly TopicConfigEntry[] | undefined
  readonly partitions: readonly Partition[]
  readonly topic: TopicView
}

const settingView: View<TopicConfigEntry> = {
  kind: 'Setting',
  name: ({ name }) => name,
  fields: [
    { name: 'setting', type: 'string', value: ({ name }) => name },
    { name: 'value', type: 'string', value: ({ value }) => value },
    { name: 'source', type: 'string', value: ({ source }) => source },
  ],
}

const partitionView: View<Partition> = {
  kind: 'Partition',
  name: formatPartition,
  fields: [
    { name: 'partition', type: 'int32', value: ({ partition }) => partition },
    { name: 'leader', type: 'int32', value: ({ leader }) => nodeIdOrNull(leader) },
    { name: 'replicas', type: 'int32[]', value: ({ replicas }) => replicas },
    { name: 'isr', type: 'int32[]', value: ({ isr }) => isr },
    { name: 'start', type: 'int64', value: ({ start }) => start },
    { name: 'end', type: 'int64', value: ({ end }) => end },
    { name: 'records', type: 'int64', value: recordsOf },
    { name: 'leaderEpoch', type: 'int32', in: 'wide', value: ({ leaderEpoch }) => leaderEpoch },
    { name: 'elr', type: 'int32[]', value: ({ elr }) => elr },
    { name: 'state', type: 'string[]', value: ({ states }) => states },
  ],
}

const view: View<TopicDescription> = {
  kind: 'TopicDescription',
  name: ({ name }) => name,
  parts: parts('partitions', partitionView, ({ partitions }) => partitions),
  fields: [
    { name: 'name', type: 'string', value: ({ name }) => name },
    { name: 'topicId', type: 'string', value: ({ topicId }) => topicId },
    {
      name: 'settings',
      type: 'object[]',
      in: 'json',
      value: ({ settings }) => settings?.map((setting) => jsonItem(settingView, setting)),
    },
  ],
}

export const command = clientCommand('describe', view)
  .description('show the partitions and non-default configs of topics')
  .argument('<name...>')
  .addHelpText(
    'after',
    examples('naru topic describe orders', 'naru topic describe orders --format json'),
  )

command.action((names, options) =>
  describeEach({ view, options }, names, (name) => {
    const { format } = options
    const operation = `describe topic ${name}`
    return withClient(options, operation, async (client) => {
      const description = await describe(client, await requireTopic(client, name, operation))
      return { rows: [description], text: () => formatText(description, format) }
    })
  }),
)

async function describe({ admin }: Client, topic: TopicView): Promise<TopicDescription> {
  const settings = await admin.describeTopicConfigs(topic.name).catch((error: unknown) => {
    if (!NaruError.is(error) || error.kafka?.name !== 'TOPIC_AUTHORIZATION_FAILED') throw error
    warn(`cannot show the configs of ${topic.name} without DESCRIBE_CONFIGS on it`)
    return undefined
  })
  const offsets = await admin.knownOffsets(topic)
  const listed = await listPartitions(admin, topic)
  const partitions = listed.map((partition) => {
    const { start, end } = offsets.get(partition.partition) ?? {}
    return { ...partition, states: statesOf(partition), start, end }
  })
  const overrides = settings?.filter(({ source }) => source !== 'default')
  return { ...topic, topic, partitions, settings: overrides }
}

async function listPartitions(admin: Client['admin'], topic: TopicView): Promise<Listed[]> {
  try {
    return await admin.partitions.list([topic.name])
  } catch (error) {
    if (!NaruError.is(error) || error.kafka?.name !== 'CLUSTER_AUTHORIZATION_FAILED') throw error
    warn('cannot show reassignments, ELRs and under-min-isr without DESCRIBE on the cluster')
    const unknown = { elr: undefined, minIsr: undefined, adding: [], removing: [] }
    return topic.partitions.map((partition) => ({ ...partition, ...unknown, topic: topic.name }))
  }
}

function formatText(description: TopicDescription, format: Format): string {
  const { name, topicId, partitions, settings = [] } = description
  const replicas = pluralize(partitions[0] ? replicationFactorOf(partitions[0]) : 0, 'replica')
  const size = `${pluralize(partitions.length, 'partition')} · ${replicas}`
  const head = `${styled('bold', name)} · ${size} · id ${topicId}\n`
  const overrides = settings.length === 0 ? [] : [table(settingView, settings, format)]
  return [head, ...overrides, table(partitionView, partitions, format)].join('\n')
}

function recordsOf({ start, end }: Partition): bigint | undefined {
  return start === undefined || end === undefined ? undefined : end - start
}
