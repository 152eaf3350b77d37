import { connect } from '@naru/client'
import { type Driver, fetchSettings } from './driver.ts'

export const driver: Driver = {
  async producer({ brokers }) {
    const client = await connect(brokers.join())
    const producer = client.producer()
    return { send: (messages) => producer.sendAll(messages), close: () => client.close() }
  },

  async consume({ brokers, topic, operation }, groupId, onValue, signal) {
    await using client = await connect(brokers.join())
    const consumer = client.consumer({
      groupId,
      commit: 'manual',
      // As in the other clients of the comparison.
      isolationLevel: 'read_uncommitted',
      fetchMaxBytes: fetchSettings.maxBytes,
      maxPartitionFetchBytes: fetchSettings.maxPartitionBytes,
      fetchMaxWaitMs: fetchSettings.maxWaitMs,
    })
    const options = { signal }
    if (operation === 'consume') {
      for await (const { value } of consumer.subscribe(topic, options)) onValue(value)
      return
    }
    for await (const { records, processed } of consumer.batches(topic, options)) {
      for (const { value } of records) onValue(value)
      processed()
    }
  },
}
