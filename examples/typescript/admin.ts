/**
 * Creates a topic, lists topics or describes a group.
 * Usage: node admin.ts create TOPIC PARTITIONS | topics | group GROUP
 */
import { promisify } from 'node:util'
import { connect, type Unary, waitForReady } from './cluster.ts'

interface Topics {
  readonly topics: readonly { readonly name: string; readonly partitions: readonly object[] }[]
}
interface Group {
  readonly state: string
  readonly members?: readonly object[]
}
interface Offsets {
  readonly offsets?: readonly {
    readonly topic: string
    readonly partition: number
    readonly offset?: string
    readonly lag?: string
  }[]
}

const [command, name, partitions] = process.argv.slice(2)

if (command === 'create') {
  const topics = await connect<{ CreateTopic: Unary<object> }>('naru.admin.v1.TopicService')
  const create = promisify(topics.CreateTopic.bind(topics))
  console.log(name, await create({ name, partitions: Number(partitions) }, waitForReady, {}))
  topics.close()
} else if (command === 'topics') {
  const metadata = await connect<{ ListTopics: Unary<Topics> }>('naru.v1.MetadataService')
  const { topics } = await promisify(metadata.ListTopics.bind(metadata))({}, waitForReady, {})
  for (const topic of topics) console.log(`${topic.name}: ${topic.partitions.length} partitions`)
  metadata.close()
} else if (command === 'group') {
  const groups = await connect<{ GetGroup: Unary<Group>; GetGroupOffsets: Unary<Offsets> }>(
    'naru.v1.GroupService',
  )
  const group = await promisify(groups.GetGroup.bind(groups))({ group: name }, waitForReady, {})
  console.log(`${name}: ${group.state}, ${group.members?.length ?? 0} members`)
  const { offsets } = await promisify(groups.GetGroupOffsets.bind(groups))(
    { group: name },
    waitForReady,
    {},
  )
  for (const { topic, partition, offset, lag } of offsets ?? []) {
    console.log(`${topic}/${partition}@${offset}  ${lag} behind`)
  }
  groups.close()
} else {
  console.error('usage: node admin.ts create TOPIC PARTITIONS | topics | group GROUP')
  process.exitCode = 2
}
