import { apis } from '@naru/protocol'
import { expect, it } from 'vitest'
import { BrokerDriver } from '../support/broker-driver.ts'
import { BrokerProcess } from '../support/broker-process.ts'
import { eventually } from '../support/eventually.ts'
import { metadata } from '../support/requests.ts'

it.each(['SIGTERM', 'SIGKILL'] as const)(
  'every Metadata response lists the broker and its topic across %s and a restart',
  async (signal) => {
    await using broker = await BrokerProcess.start()
    await using driver = new BrokerDriver(broker.bootstrap)
    await driver.createTopic('orders')
    await using client = driver.connect()
    const seen = new Set<string>()
    let isRestarted = false
    const restart = async () => {
      await broker.stop(signal)
      await broker.restart()
      isRestarted = true
    }
    // Polls without backoff while connected: the transitional states last milliseconds.
    const poll = async () => {
      do {
        const response = await client.request(apis.metadata, 12, metadata(['orders'])).catch(String)
        if (typeof response === 'string') return undefined
        seen.add(`${response.brokers.length} broker, error ${response.topics[0]?.errorCode}`)
      } while (!isRestarted)
      return true
    }
    await Promise.all([eventually('the broker has restarted', poll), restart()])
    expect([...seen]).toEqual(['1 broker, error 0'])
  },
)
