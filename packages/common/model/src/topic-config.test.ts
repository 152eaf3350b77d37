import { expect, it } from 'vitest'
import { parseTopicConfig, topicConfigKey } from './topic-config.ts'

it.each<[Record<string, string>, string]>([
  [{ 'naru.flush': 'never' }, 'never'],
  [{ 'naru.flush': 'never', 'flush.messages': '1' }, 'ack'],
  [{ 'naru.flush': 'async', 'flush.ms': '50' }, 'ack'],
  [{ 'naru.flush': 'never', 'flush.ms': '5000' }, 'async'],
  [{ 'flush.ms': '5000' }, 'ack'],
])('the strictest flush setting wins: %j is %s', (configs, mode) => {
  const config = parseTopicConfig((name) => configs[name] ?? topicConfigKey(name)?.default ?? '')
  expect(config.flush).toBe(mode)
})
