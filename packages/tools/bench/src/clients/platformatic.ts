import { Consumer, FetchIsolationLevels, ProduceAcks, Producer } from '@platformatic/kafka'
import { type Driver, fetchSettings } from './driver.ts'

const clientId = 'naru-bench'

export const driver: Driver = {
  async producer({ brokers: bootstrapBrokers }) {
    const producer = new Producer({
      clientId,
      bootstrapBrokers,
      idempotent: true,
      acks: ProduceAcks.ALL,
    })
    return { send: (messages) => producer.send({ messages }), close: () => producer.close() }
  },

  /** The library has no batch API. Its fastest mode, a flowing stream, serves both operations. */
  async consume({ brokers: bootstrapBrokers, topic }, groupId, onValue, signal) {
    const consumer = new Consumer({ clientId, bootstrapBrokers, groupId })
    const stream = await consumer.consume({
      topics: [topic],
      mode: 'earliest',
      autocommit: false,
      isolationLevel: FetchIsolationLevels.READ_UNCOMMITTED,
      maxBytes: fetchSettings.maxBytes,
      maxBytesPerPartition: fetchSettings.maxPartitionBytes,
      maxWaitTime: fetchSettings.maxWaitMs,
    })
    await new Promise((resolve, reject) => {
      signal.addEventListener('abort', resolve)
      stream.on('data', ({ value }) => onValue(value)).on('error', reject)
    })
    await consumer.close(true)
  },
}
