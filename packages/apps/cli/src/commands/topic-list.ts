import { printHint, printRows, type View } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { clientCommand, examples } from '@naru/cli-kit/program'
import { isUnderReplicated, replicationFactorOf, type TopicView } from '@naru/client'
import { isInternalTopic } from '@naru/model'

const view: View<TopicView> = {
  kind: 'TopicList',
  name: ({ name }) => name,
  fields: [
    { name: 'name', type: 'string', value: ({ name }) => name },
    { name: 'partitions', type: 'int32', value: ({ partitions }) => partitions.length },
    {
      name: 'replicas',
      type: 'int32',
      value: ({ partitions: [first] }) => (first ? replicationFactorOf(first) : 0),
    },
    {
      name: 'underReplicated',
      type: 'int32',
      in: 'wide',
      value: ({ partitions }) => partitions.filter(isUnderReplicated).length,
    },
    {
      name: 'leaderless',
      type: 'int32',
      in: 'wide',
      value: ({ partitions }) => partitions.filter(({ leader }) => leader < 0).length,
    },
    { name: 'topicId', type: 'string', in: 'wide', value: ({ topicId }) => topicId },
  ],
}

/** The console and the SQL server create topics with this prefix without being asked. */
const isInternal = (name: string) => isInternalTopic(name) || name.startsWith('_naru-')

export const command = clientCommand('list', view)
  .description('list topics')
  .option('--internal', 'include internal topics')
  .addHelpText('after', examples('naru topic list', 'naru topic list --format name'))

command.action((options) => {
  return withClient(options, 'list topics', async ({ admin }) => {
    const allTopics = await admin.partitions.withAdding(await admin.listTopics())
    const topics = allTopics.filter(({ name }) => options.internal || !isInternal(name))
    await printRows(view, topics, options)
    if (topics.length === 0) printHint('No topics found; create one with naru topic create NAME')
  })
})
