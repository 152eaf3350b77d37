import { configure } from '@naru/connect-api/testing'
import { expect, it } from 'vitest'
import { activeMqSource } from './source.ts'

it('subscribes to a topic without durability only if the config says so', () => {
  const config = {
    'activemq.url': 'amqp://broker:5672',
    'kafka.topic': 'news',
    'jms.destination.name': 'news',
    'jms.destination.type': 'topic',
  }
  expect(() => configure(activeMqSource, config)).toThrow('must be set for a topic')
  const chosen = { ...config, 'jms.subscription.durable': 'false' }
  expect(() => configure(activeMqSource, chosen)).not.toThrow()
})
