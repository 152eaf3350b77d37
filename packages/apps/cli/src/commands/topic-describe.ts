import { pluralize } from '@naru/base'
import { describeEach, type Format, jsonItem, parts, styled, table, type View } from '@naru/cli-kit'
import { requireTopic, withClient } from '@naru/cli-kit/client'
import { clientCommand, examples } from '@naru/cli-kit/program'
import {
  type Client,
  formatPartition,
  type PartitionView,
  replicationFactorOf,
  type TopicConfigEntry,
  type TopicView,
} from '@naru/client'
import { nodeIdOrNull } from '../cluster/node-id.ts'
import { type PartitionState, statesOf } from '../cluster/partition-state.ts'

type Partition = PartitionView & {
  readonly states: readonly PartitionState[]
  /** Undefined while the partition has no leader, or that cannot reach its store. */
  readonly start: bigint | undefined
  readonly end: bigint | undefined
}

interface TopicDescription {
  readonly name: string
  readonly topicId: string
  readonly settings: readonly TopicConfigEntry[]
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
      value: ({ settings }) => settings.map((setting) => jsonItem(settingView, setting)),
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
  const settings = await admin.describeTopicConfigs(topic.name)
  const offsets = await admin.knownOffsets(topic)
  const listed = await admin.partitions.list([topic.name])
  const partitions = listed.map((partition) => {
    const { start, end } = offsets.get(partition.partition) ?? {}
    return { ...partition, states: statesOf(partition), start, end }
  })
  const overrides = settings.filter(({ source }) => source !== 'default')
  return { ...topic, topic, partitions, settings: overrides }
}

function formatText(description: TopicDescription, format: Format): string {
  const { name, topicId, partitions, settings } = description
  const replicas = pluralize(partitions[0] ? replicationFactorOf(partitions[0]) : 0, 'replica')
  const size = `${pluralize(partitions.length, 'partition')} · ${replicas}`
  const head = `${styled('bold', name)} · ${size} · id ${topicId}\n`
  const overrides = settings.length === 0 ? [] : [table(settingView, settings, format)]
  return [head, ...overrides, table(partitionView, partitions, format)].join('\n')
}

function recordsOf({ start, end }: Partition): bigint | undefined {
  return start === undefined || end === undefined ? undefined : end - start
}
