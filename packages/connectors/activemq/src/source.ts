import { type ConfigOf, DataError, defineSource } from '@naru/connect-api'
import rhea, { type Delivery, type EventContext, type Message, type ReceiverOptions } from 'rhea'
import { addressOf, commonKeys, validateUrl } from './config.ts'
import { AmqpConnection } from './connection.ts'
import { toKeyAndValue } from './jms-record.ts'

const keys = {
  ...commonKeys,
  'kafka.topic': { type: 'string', documentation: 'The topic that receives the messages.' },
  'jms.message.selector': {
    type: 'string',
    default: '',
    documentation: 'Consumes only the messages that match.',
  },
  'jms.subscription.durable': {
    type: 'string',
    default: '',
    oneOf: ['', 'true', 'false'],
    isCaseInsensitive: true,
    documentation:
      "Whether the broker keeps a topic's messages while the task is not running. Required for a topic.",
  },
  'jms.subscription.name': {
    type: 'string',
    default: '',
    documentation: 'The name of a durable subscription. Its client id is `naru-CONNECTOR`.',
  },
  'batch.size': {
    type: 'int',
    default: '1024',
    min: 1,
    documentation: 'Maximum records per batch.',
  },
  'max.pending.messages': {
    type: 'int',
    default: '2048',
    min: 1,
    max: 100_000,
    documentation:
      'Maximum messages that a task has received and not acknowledged. Lower it for large messages.',
  },
} as const

export const activeMqSource = defineSource({
  name: 'ActiveMqSource',
  aliases: ['io.confluent.connect.activemq.ActiveMQSourceConnector'],
  keys,
  validate(config) {
    const key = 'jms.subscription.durable'
    const isTopic = config['jms.destination.type'] === 'topic'
    const problems = [...validateUrl(config)]
    if (config[key] === 'true' && !(isTopic && config['jms.subscription.name'] !== '')) {
      const message = `${key} requires jms.destination.type=topic and jms.subscription.name`
      problems.push({ key, message })
    }
    if (config[key] === '' && isTopic) {
      const message = `${key} must be set for a topic: to true, or to false to miss the messages that are published while the task is not connected`
      problems.push({ key, message })
    }
    return problems
  },

  async *read(context) {
    const { config, taskId, signal, requestCommit, reportError } = context
    // Every subscriber of a topic receives every message.
    if (config['jms.destination.type'] === 'topic' && taskId > 0) return
    const toRecord = (message: Message) => {
      try {
        return { topic: config['kafka.topic'], ...toKeyAndValue(message, addressOf(config)) }
      } catch (error) {
        if (!(error instanceof DataError)) throw error
        reportError(error)
        return undefined
      }
    }
    try {
      const connection = await AmqpConnection.open(context, {
        // rhea reuses the slot of a settled delivery only after it has written the disposition.
        bufferSize: 2 * config['max.pending.messages'] + 1,
        clientId:
          config['jms.subscription.durable'] === 'true'
            ? `naru-${context.connectorName}`
            : undefined,
      })
      const received: EventContext[] = []
      connection.amqp.on('message', (event) => received.push(event))
      const receiver = connection.amqp.open_receiver(receiverOptions(config))
      receiver.add_credit(config['max.pending.messages'])
      while (!signal.aborted) {
        await connection.until(() => received.length > 0)
        const batch = received.splice(0, config['batch.size'])
        const records = batch.map(({ message }) => toRecord(message as Message))
        const deliveries = batch.map(({ delivery }) => delivery as Delivery)
        requestCommit()
        yield {
          records: records.filter((record) => record !== undefined),
          // Only the broker tracks progress. A transaction can end only at a batch with offsets.
          offsets: [],
          onCommit() {
            for (const delivery of deliveries) delivery.accept()
            receiver.add_credit(deliveries.length)
          },
        }
      }
    } catch (error) {
      if (!signal.aborted) throw error
    }
  },
})

/** The terminus durability `unsettled-state` (AMQP 1.0 §3.5.5). */
const unsettledState = 2

function receiverOptions(config: ConfigOf<typeof keys>): ReceiverOptions {
  const selector = config['jms.message.selector']
  const source = {
    address: addressOf(config),
    ...(selector === '' ? {} : { filter: rhea.filter.selector(selector) }),
  }
  const manual = { autoaccept: false, credit_window: 0 }
  if (config['jms.subscription.durable'] !== 'true') return { ...manual, source }
  return {
    ...manual,
    name: config['jms.subscription.name'],
    source: { ...source, durable: unsettledState, expiry_policy: 'never' },
  }
}
