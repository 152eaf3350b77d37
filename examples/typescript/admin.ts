/**
 * Creates a topic, lists topics or describes a group.
 * Usage: node admin.ts create TOPIC PARTITIONS | topics | group GROUP
 */
import { call } from './calls.ts'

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
  const request = { name, partitions: Number(partitions) }
  console.log(name, await call('naru.admin.v1.TopicService/CreateTopic', request))
} else if (command === 'topics') {
  const { topics } = await call<Topics>('naru.v1.MetadataService/ListTopics', {})
  for (const topic of topics) console.log(`${topic.name}: ${topic.partitions.length} partitions`)
} else if (command === 'group') {
  const group = await call<Group>('naru.v1.GroupService/GetGroup', { group: name })
  console.log(`${name}: ${group.state}, ${group.members?.length ?? 0} members`)
  const { offsets } = await call<Offsets>('naru.v1.GroupService/GetGroupOffsets', { group: name })
  for (const { topic, partition, offset, lag } of offsets ?? []) {
    console.log(`${topic}/${partition}@${offset}  ${lag} behind`)
  }
} else {
  console.error('usage: node admin.ts create TOPIC PARTITIONS | topics | group GROUP')
  process.exitCode = 2
}
