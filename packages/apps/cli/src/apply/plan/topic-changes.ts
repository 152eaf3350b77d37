/** Creates, grows and deletes topics. */
import { entriesOf, type Topic, unlisted } from '../state.ts'
import { type Change, type Planning, transition } from './change.ts'
import { isPrunableTopic } from './ownership.ts'

export function planTopics(planning: Planning) {
  const { declared, observed, prune } = planning
  const updates = entriesOf(declared.topics).flatMap(([name, topic]) => {
    const current = observed.topics?.get(name)
    return current === undefined ? creation(name, topic) : resize(name, current, topic, planning)
  })
  const deletions = (prune ? unlisted(declared.topics, observed.topics) : [])
    .filter(([name]) => isPrunableTopic(name, planning))
    .map(
      ([name]): Change => ({
        ...about(name),
        action: 'delete',
        details: [],
        losses: [{ topic: name, reason: 'the topic is deleted' }],
        request: { type: 'deleteTopic' },
      }),
    )
  return { updates, deletions }
}

const about = (name: string) => ({ kind: 'topic', name, path: ['topics', name] })

function creation(name: string, topic: Topic): Change {
  const { partitions, replicas, configs } = topic
  const details = Object.entries({ partitions, replicas, ...configs })
    .filter(([, value]) => value !== undefined)
    .map(([key, value]) => transition(key, undefined, value))
  return { ...about(name), action: 'create', details, request: { type: 'createTopic', topic } }
}

function resize(name: string, current: Topic, topic: Topic, { problems }: Planning): Change[] {
  const { partitions: count = 0 } = current
  const { partitions = count, replicas = current.replicas } = topic
  if (replicas !== current.replicas) {
    problems.push({
      path: ['topics', name, 'replicas'],
      message: `Topic ${name} has the replication factor ${current.replicas}, got ${replicas}. To copy or drop replicas, first run \`naru topic set-replicas ${name} ${replicas}\``,
    })
  }
  const path = ['topics', name, 'partitions']
  if (partitions < count) {
    const message = `partitions of ${name} must be >= ${count}, got ${partitions}. Partitions cannot be removed: copy the records to a new topic`
    problems.push({ path, message })
  }
  if (partitions <= count) return []
  return [
    {
      ...about(name),
      path,
      action: 'update',
      details: [transition('partitions', count, partitions)],
      caution: 'most keys move to another partition, and partitions cannot be removed',
      request: { type: 'createPartitions', partitions },
    },
  ]
}
