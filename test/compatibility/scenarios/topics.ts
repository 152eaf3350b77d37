/** Scenarios for CreateTopics, DeleteTopics and CreatePartitions. */
import { zeroTopicId } from '@naru/model'
import { apis } from '@naru/protocol'
import type { Scenarios } from '../../support/broker-driver.ts'
import { create, newTopic } from '../../support/requests.ts'

const unknownId = 'AAAAAAAAAAAAAAAAAAAAEA'
const assigned = (...replicas: number[][]) => ({
  numPartitions: -1,
  replicationFactor: -1,
  assignments: replicas.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds })),
})

export const topicScenarios: Scenarios = {
  'CreateTopics: every version': async (target) =>
    target.requestAtVersions(
      apis.createTopics,
      (version) =>
        create([newTopic(`created.${version}`, { configs: { 'retention.ms': '5000' } })]),
      { versions: [2, 3, 4, 5, 6, 7] },
    ),

  'CreateTopics: names': async (target) => {
    await target.createTopic('name.taken')
    const names = ['', '.', '..', 'a b', 'ä', 'x'.repeat(249), 'x'.repeat(250), 'name.taken']
    const collisions = ['name_taken', 'pair.x', 'pair_x', '__cluster_metadata']
    const oneByOne: { [name: string]: unknown } = {}
    for (const name of [...names, ...collisions]) {
      const request = create([newTopic(name)], true)
      oneByOne[name] = await target.request(apis.createTopics, 4, request)
    }
    return {
      ...oneByOne,
      'two that collide': await target.request(
        apis.createTopics,
        4,
        create([newTopic('both.x'), newTopic('both_x')], true),
      ),
      'a duplicate name': await target.request(
        apis.createTopics,
        4,
        create([newTopic('twice'), newTopic('single'), newTopic('twice')], true),
      ),
      'no topics': await target.request(apis.createTopics, 4, create([])),
    }
  },

  'CreateTopics: partitions and replicas': async (target) => {
    const send = (fields: Parameters<typeof newTopic>[1], version = 7) =>
      target.request(apis.createTopics, version, create([newTopic('shape', fields)], true))
    const shape = (numPartitions: number, replicationFactor: number) =>
      send({ numPartitions, replicationFactor }, 4)
    const gap = [{ partitionIndex: 1, brokerIds: [1] }]
    const twice = [...gap, ...gap, { partitionIndex: 0, brokerIds: [1] }]
    return {
      defaults: await send({ numPartitions: -1, replicationFactor: -1 }),
      'no partitions': await shape(0, 1),
      'negative partitions': await shape(-2, 1),
      'no replicas': await shape(1, 0),
      'negative replicas': await shape(1, -2),
      'no partitions and no replicas': await shape(0, 0),
      'too many replicas': await shape(1, 2),
      'too many partitions': await shape(10_001, 1),
      assigned: await send(assigned([1], [1])),
      'assigned, with a count': await send({ ...assigned([1]), numPartitions: 1 }),
      'assigned, with a factor': await send({ ...assigned([1]), replicationFactor: 1 }),
      'assigned to an unknown broker': await send(assigned([9])),
      'assigned to a negative broker id': await send(assigned([-1])),
      'assigned to a duplicate broker': await send(assigned([1, 1])),
      'assigned to no brokers': await send(assigned([])),
      'assigned unevenly': await send(assigned([1], [1, 9])),
      'assigned with a gap': await send({ ...assigned(), assignments: gap }),
      'a partition assigned twice': await send({ ...assigned(), assignments: twice }),
    }
  },

  'CreateTopics: configs': async (target) => {
    const send = (configs: { [key: string]: string | null }) =>
      target.request(apis.createTopics, 4, create([newTopic('configured', { configs })], true))
    const twice = newTopic('configured', { configs: { 'retention.ms': '1' } })
    twice.configs.push({ name: 'retention.ms', value: '2' })
    return {
      unknown: await send({ 'no.such.key': '1' }),
      bad: await send({ 'retention.ms': 'long' }),
      null: await send({ 'retention.ms': null }),
      empty: await send({ 'retention.ms': '' }),
      twice: await target.request(apis.createTopics, 4, create([twice], true)),
      'configs in the response': await target.request(
        apis.createTopics,
        5,
        create([newTopic('described', { configs: { 'segment.ms': '7000' } })], true),
      ),
    }
  },

  'CreateTopics: validate-only creates nothing': async (target) => {
    const validated = await target.request(
      apis.createTopics,
      7,
      create([newTopic('not.created')], true),
    )
    const created = await target.request(apis.createTopics, 7, create([newTopic('not.created')]))
    return { validated, created }
  },

  'DeleteTopics: by name and by id': async (target) => {
    for (const name of ['del.1', 'del.2', 'del.4', 'del.6', 'del.id'])
      await target.createTopic(name)
    const byName = (...topicNames: string[]) => ({
      topics: topicNames.map((name) => ({ name, topicId: zeroTopicId })),
      topicNames,
      timeoutMs: 10_000,
    })
    const deleteRequest = (...topics: { name: string | null; topicId: string }[]) => ({
      topics,
      topicNames: [],
      timeoutMs: 10_000,
    })
    const topicId = await target.topicIdOf('del.id')
    const responses = {
      'version 1': await target.request(apis.deleteTopics, 1, byName('del.1')),
      'version 2': await target.request(apis.deleteTopics, 2, byName('del.2', 'del.none')),
      'version 4': await target.request(apis.deleteTopics, 4, byName('del.4')),
      'version 5, unknown and invalid': await target.request(
        apis.deleteTopics,
        5,
        byName('del.none', 'not good'),
      ),
      'no topics': await target.request(apis.deleteTopics, 6, byName()),
      'an unknown id': await target.request(
        apis.deleteTopics,
        6,
        deleteRequest({ name: null, topicId: unknownId }),
      ),
      'neither name nor id': await target.request(
        apis.deleteTopics,
        6,
        deleteRequest({ name: null, topicId: zeroTopicId }),
      ),
      'name and id': await target.request(
        apis.deleteTopics,
        6,
        deleteRequest({ name: 'del.id', topicId }),
      ),
      'one name twice': await target.request(apis.deleteTopics, 6, byName('del.6', 'del.6')),
      'one id twice': await target.request(
        apis.deleteTopics,
        6,
        deleteRequest({ name: null, topicId }, { name: null, topicId }),
      ),
      'the same by name and by id': await target.request(
        apis.deleteTopics,
        6,
        deleteRequest({ name: 'del.id', topicId: zeroTopicId }, { name: null, topicId }),
      ),
      'an id': await target.request(apis.deleteTopics, 6, deleteRequest({ name: null, topicId })),
      'a name': await target.request(apis.deleteTopics, 6, byName('del.6')),
    }
    await target.waitForDeletion('del.id')
    return responses
  },

  'CreatePartitions: counts and assignments': async (target) => {
    await target.createTopic('grow', { numPartitions: 2 })
    await target.createTopic('grow.0')
    await target.createTopic('grow.1')
    const send = (
      topics: { name: string; count: number; brokerIds?: number[][] | null }[],
      { validateOnly = true, version = 3 } = {},
    ) =>
      target.request(apis.createPartitions, version, {
        topics: topics.map(({ name, count, brokerIds = null }) => ({
          name,
          count,
          assignments: brokerIds?.map((ids) => ({ brokerIds: ids })) ?? null,
        })),
        timeoutMs: 10_000,
        validateOnly,
      })
    const growTo = (count: number, brokerIds: number[][] | null = null) =>
      send([{ name: 'grow', count, brokerIds }])
    const responses = {
      'version 0': await send([{ name: 'grow.0', count: 2 }], { version: 0, validateOnly: false }),
      'version 1': await send([{ name: 'grow.1', count: 3 }], { version: 1, validateOnly: false }),
      'the same count': await growTo(2),
      fewer: await growTo(1),
      none: await growTo(0),
      negative: await growTo(-1),
      'far too many': await growTo(10_003),
      more: await growTo(4),
      assigned: await growTo(3, [[1]]),
      'assigned, but empty': await growTo(3, []),
      'assigned for another count': await growTo(4, [[1]]),
      'assigned to an unknown broker': await growTo(3, [[9]]),
      'assigned to two brokers': await growTo(3, [[1, 9]]),
      'assigned to no brokers': await growTo(3, [[]]),
      'an unknown topic': await send([{ name: 'grow.none', count: 2 }]),
      'an invalid topic': await send([{ name: 'not good', count: 2 }]),
      'a topic twice': await send([
        { name: 'grow', count: 3 },
        { name: 'grow', count: 4 },
      ]),
      'no topics': await send([]),
      'without validate-only': await send([{ name: 'grow', count: 3 }], { validateOnly: false }),
    }
    await target.waitForTopic('grow', 3)
    return responses
  },
}
