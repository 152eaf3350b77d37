import type { ConfigChange } from '@naru/metadata'
import { kafkaErrors, normalizeTopicName } from '@naru/model'
import type { HandlerContext } from '@naru/network'
import { expect, it } from 'vitest'
import { ensureDeadLetters, type QueuePorts } from './queue-setup.ts'

it('queues whose names collide get dead-letter topics when they start together', async () => {
  const groups = ['q.b', 'q_b']
  const image = { topics: new Set<string>(), normalizedTopicNames: new Map<string, string>() }
  const topicsByGroup = new Map<string, unknown>()
  const create = async ({ name }: { name: string }) => {
    const normalized = normalizeTopicName(name)
    if (image.normalizedTopicNames.has(normalized)) return kafkaErrors.INVALID_TOPIC_EXCEPTION
    image.normalizedTopicNames.set(normalized, name)
    image.topics.add(name)
    return {}
  }
  const ports = {
    metadata: { image, isCurrent: async () => true },
    topics: { create },
    topicConfigs: { of: () => ({ acceptsDeadLetters: true }) },
    groupConfigs: {
      names: groups,
      overrideOf: (group: string, key: string) =>
        key === 'naru.share.defaults' ? 'queue' : topicsByGroup.get(group),
      alter: async (group: string, [change]: ConfigChange[]) =>
        void topicsByGroup.set(group, change?.value),
    },
  } as unknown as QueuePorts

  const warnings = groups.map((group) => ensureDeadLetters(ports, {} as HandlerContext, group))
  expect(await Promise.all(warnings)).toEqual([undefined, undefined])
  expect(Object.fromEntries(topicsByGroup)).toEqual({
    'q.b': 'dlq.q.b',
    q_b: expect.stringMatching(/^dlq\.q_b-[\da-f]{16}$/),
  })
})
