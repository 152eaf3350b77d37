import { escapeLine, exitCodes, printRows, styled, table, type View } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { clientCommand, examples } from '@naru/cli-kit/program'
import { formatPartition, type PartitionStorage } from '@naru/client'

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

export const command = clientCommand('status', view)
  .description('show the sizes and upload lag of tiered partitions; exits with 10 if unhealthy')
  .argument('[topic]')
  .addHelpText('after', examples('naru storage status', 'naru storage status orders --format wide'))

command.action(async (topic, options) => {
  const { format } = options
  const { partitions, problems } = await withClient(options, 'get the storage status', (client) =>
    client.admin.storage.status(topic),
  )
  const healthy = problems.length === 0
  const text = () =>
    [
      partitions.length === 0 ? 'No topic is tiered\n' : table(view, partitions, format),
      ...problems.map((problem) => `${styled('yellow', `Unhealthy: ${escapeLine(problem)}`)}\n`),
    ].join('\n')
  await printRows(view, partitions, { format, text, document: { healthy, problems } })
  if (!healthy) process.exitCode = exitCodes.unhealthy
})
