import { emptyImage, replay } from '@naru/metadata'
import { resourceTypes } from '@naru/model'
import { expect, it } from 'vitest'
import { TopicConfigs } from './topic-configs.ts'

function setup() {
  const image = emptyImage()
  const set = (resourceType: number, resourceName: string, name: string, value: string | null) =>
    replay(image, { type: 'config', resourceType, resourceName, name, value })
  return { set, configs: new TopicConfigs(image, { nodeId: 1, topicDefaults: new Map() }) }
}

it('parses a config once for a topic, and once for all topics without overrides', () => {
  const { set, configs } = setup()
  set(resourceTypes.topic, 'orders', 'retention.ms', '5')
  expect(configs.of('orders')).toBe(configs.of('orders'))
  expect(configs.of('invoices')).toBe(configs.of('payments'))
})

it('follows changes of the cluster, broker and topic configs', () => {
  const { set, configs } = setup()
  const scopes = [
    [resourceTypes.broker, '', 'log.retention.ms'],
    [resourceTypes.broker, '1', 'log.retention.ms'],
    [resourceTypes.topic, 'orders', 'retention.ms'],
  ] as const
  const seen = [configs.of('orders').retentionMs]
  for (const [index, [type, resource, name]] of scopes.entries()) {
    set(type, resource, name, String(index))
    seen.push(configs.of('orders').retentionMs)
  }
  for (const [type, resource, name] of scopes.toReversed()) {
    set(type, resource, name, null)
    seen.push(configs.of('orders').retentionMs)
  }
  expect(seen).toEqual([604_800_000, 0, 1, 2, 1, 0, 604_800_000])
})

it.each([
  [resourceTypes.broker, '', 'log.retention.ms'],
  [resourceTypes.broker, '1', 'log.retention.ms'],
  [resourceTypes.topic, 'orders', 'retention.ms'],
])(
  'ends the built-in retention while resource %i %j has %s, even at its default',
  (type, resource, name) => {
    const { set, configs } = setup()
    const flags = () => {
      const { countsFromAppend, tiering } = configs.of('orders')
      return [countsFromAppend, tiering.localRetention.countsFromAppend]
    }
    set(type, resource, name, '604800000')
    expect(flags()).toEqual([false, false])
    set(type, resource, name, null)
    expect(flags()).toEqual([true, true])
    set(resourceTypes.topic, 'orders', 'local.retention.ms', '1')
    expect(flags()).toEqual([true, false])
  },
)

it('has no built-in retention on a broker with a static one', () => {
  const topicDefaults = new Map([['retention.ms', '604800000']])
  const configs = new TopicConfigs(emptyImage(), { nodeId: 1, topicDefaults })
  expect(configs.of('orders').countsFromAppend).toBe(false)
})
