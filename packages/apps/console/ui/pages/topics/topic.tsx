import type { Topic as TopicDetails } from '../../../src/api-types.ts'
import { Page, Tabs } from '../../components/layout.tsx'
import { Loaded } from '../../components/status.tsx'
import { path } from '../../lib/api.ts'
import { useQuery } from '../../lib/query.ts'
import { FlowLink } from '../flow/flow-link.tsx'
import { TopicConsumers } from '../groups/groups.tsx'
import { Messages } from '../messages/messages.tsx'
import { Produce } from '../messages/produce.tsx'
import { DeleteTopic } from './delete-topic.tsx'
import { Partitions, TopicStorage } from './partitions.tsx'
import { TopicConfigs } from './topic-configs.tsx'
import { TopicStats } from './topic-stats.tsx'
import { TopicThroughput } from './topic-throughput.tsx'

export function Topic({ name }: { name: string }) {
  const query = useQuery<TopicDetails>(path`/topics/${name}`)
  const actions = query.data && (
    <>
      <FlowLink kind="topic" name={name} />
      <DeleteTopic name={name} />
      <Produce topic={name} />
    </>
  )
  return (
    <Page title={name} parent={['Topics', '#/topics']} actions={actions}>
      <Loaded query={query}>
        {(topic) => (
          <>
            <TopicStats topic={topic} />
            <Tabs
              tabs={{
                Messages: <Messages topic={{ name, partitions: topic.partitions }} />,
                Partitions: <Partitions topic={name} partitions={topic.partitions} />,
                ...(topic.storage && { Storage: <TopicStorage partitions={topic.storage} /> }),
                Throughput: <TopicThroughput topic={name} />,
                Consumers: <TopicConsumers topic={name} />,
                Configuration: <TopicConfigs topic={name} />,
              }}
            />
          </>
        )}
      </Loaded>
    </Page>
  )
}
