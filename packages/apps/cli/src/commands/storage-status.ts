import { escapeLine, exitCodes, jsonItem, printRows, styled, table, type View } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { clientCommand, examples } from '@naru/cli-kit/program'
import {
  type Client,
  type DeletedTopic,
  formatPartition,
  NaruError,
  type PartitionStorage,
  type StoreRequests,
} from '@naru/client'
import { deletedTopicView } from '../storage/deleted-topics.ts'

const numbers = [
  'localBytes',
  'remoteBytes',
  'logStart',
  'localStart',
  'uploadedEnd',
  'logEnd',
  'lagBytes',
  'lagMs',
] as const

const view: View<PartitionStorage> = {
  kind: 'StorageStatus',
  name: formatPartition,
  fields: [
    { name: 'topic', type: 'string', value: ({ topic }) => topic },
    { name: 'partition', type: 'int32', value: ({ partition }) => partition },
    { name: 'leader', type: 'int32', value: ({ leader }) => (leader < 0 ? undefined : leader) },
    ...numbers.map((name) => ({
      name,
      type: 'int64',
      value: ({ [name]: value }: PartitionStorage) =>
        value === undefined ? undefined : BigInt(value),
    })),
    { name: 'state', type: 'string', value: ({ state }) => state },
    { name: 'reason', type: 'string', in: 'wide', value: ({ reason }) => reason || undefined },
  ],
}

const requestsView: View<StoreRequests> = {
  kind: 'StoreRequests',
  name: ({ kind }) => kind,
  fields: [
    { name: 'request', type: 'string', value: ({ kind }) => kind },
    ...(['count', 'failures', 'bytes', 'perMonth', 'throttledMs'] as const).map((name) => ({
      name,
      type: 'int64',
      value: ({ [name]: value }: StoreRequests) => BigInt(value),
    })),
  ],
}

export const command = clientCommand('status', view)
  .description('show the sizes and upload lag of tiered partitions; exits with 10 if unhealthy')
  .argument('[topic]')
  .addHelpText('after', examples('naru storage status', 'naru storage status orders --format wide'))

command.action(async (topic, options) => {
  const { format } = options
  const [status, deleted] = await withClient(options, 'get the storage status', (client) =>
    Promise.all([
      client.admin.storage.status(topic),
      topic === undefined ? listDeleted(client) : [],
    ]),
  )
  const { partitions, problems, requests, uncountedBrokerIds, untieredTopics } = status
  const healthy = problems.length === 0
  const text = () =>
    [
      partitions.length === 0 ? 'No topic is tiered\n' : table(view, partitions, format),
      ...(requests.length === 0 ? [] : [table(requestsView, requests, format)]),
      ...(deleted.length === 0
        ? []
        : [`Deleted topics that can be restored:\n${table(deletedTopicView, deleted, format)}`]),
      ...note('Brokers whose requests are not counted', uncountedBrokerIds),
      ...note('Topics that a restore would bring back empty', untieredTopics),
      ...problems.map((problem) => `${styled('yellow', `Unhealthy: ${escapeLine(problem)}`)}\n`),
    ].join('\n')
  const document = {
    healthy,
    problems,
    requests: requests.map((row) => jsonItem(requestsView, row)),
    uncountedBrokerIds,
    untieredTopics,
    deletedTopics: deleted.map((row) => jsonItem(deletedTopicView, row)),
  }
  await printRows(view, partitions, { format, text, document })
  if (!healthy) process.exitCode = exitCodes.unhealthy
})

async function listDeleted({ admin }: Client): Promise<readonly DeletedTopic[]> {
  try {
    return (await admin.storage.listDeleted()).topics
  } catch (error) {
    // If a broker is too old for this call, the feature level is too low to retain deleted topics.
    if (NaruError.is(error, 'NARU_UNSUPPORTED')) return []
    throw error
  }
}

/** No line if there are no subjects. */
function note(label: string, subjects: readonly (string | number)[]): string[] {
  return subjects.length === 0 ? [] : [`${label}: ${subjects.join(', ')}\n`]
}
