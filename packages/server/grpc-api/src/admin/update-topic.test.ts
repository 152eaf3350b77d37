// The operations that UpdateTopic performs, and their order.

import { configSources, isError, type KafkaError, kafkaErrors } from '@naru/model'
import { beforeEach, expect, it } from 'vitest'
import { updateTopic } from './update-topic.ts'

let requests: unknown[]
let createPartitionsFails: boolean

const setting = { value: '1', type: 'long', documentation: '', synonyms: [] }
const admin: Parameters<typeof updateTopic>[0] = {
  currentTopicConfigs: async () => [
    { ...setting, name: 'retention.ms', source: configSources.dynamicTopic },
    { ...setting, name: 'segment.bytes', source: configSources.dynamicBroker },
  ],
  alterConfigs: async (_, changes, validateOnly) =>
    void requests.push([validateOnly ? 'validate' : 'apply', changes]),
  createPartitions: async (_, partitions, validateOnly) => {
    requests.push([validateOnly ? 'validate' : 'apply', partitions])
    return createPartitionsFails ? kafkaErrors.INVALID_PARTITIONS : undefined
  },
}

beforeEach(() => {
  requests = []
  createPartitionsFails = false
})

function update(fields: object): Promise<object> {
  const request = { name: 'a', partitions: 0, configs: {}, validateOnly: false }
  return updateTopic(admin, { ...request, ...fields })
}

const paths = (...names: string[]) => ({ updateMask: { paths: names } })

it('validates both changes before applying either, configs before partitions', async () => {
  const changes = { 'retention.ms': '5' }
  await update({ partitions: 3, configs: changes })
  expect(requests).toEqual([
    ['validate', changes],
    ['validate', 3],
    ['apply', changes],
    ['apply', 3],
  ])
  requests = []
  createPartitionsFails = true
  expect(await update({ partitions: 3, configs: changes })).toBe(kafkaErrors.INVALID_PARTITIONS)
  expect(requests).toEqual([
    ['validate', changes],
    ['validate', 3],
  ])
})

it.each([
  ['one config', paths('configs.retention.ms'), { 'retention.ms': '5' }],
  [
    'one config reset to its default',
    paths('configs.cleanup.policy'),
    { 'cleanup.policy': undefined },
  ],
  ['all configs', paths('configs'), { 'retention.ms': '5', 'flush.ms': '6' }],
  [
    'omitted configs are reset',
    { ...paths('configs'), configs: {} },
    { 'retention.ms': undefined },
  ],
  ['no mask', {}, { 'retention.ms': '5', 'flush.ms': '6' }],
])('applies the update mask: %s', async (_, fields, changes) => {
  const configs = { 'retention.ms': '5', 'flush.ms': '6' }
  await update({ configs, validateOnly: true, ...fields })
  expect(requests).toStrictEqual([['validate', changes]])
})

it.each([[{}], [paths('name')], [paths('configs.retention')], [paths('configs.')]])(
  'rejects an invalid update mask: %o',
  async (fields) => {
    const response = await update(fields)
    expect(isError(response)).toBe(true)
    expect((response as KafkaError).details.field).toBe('update_mask')
    expect(requests).toEqual([])
  },
)
