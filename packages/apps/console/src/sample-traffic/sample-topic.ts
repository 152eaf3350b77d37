/** The topic of the sample traffic, and its records. */
import type { Random } from '@naru/base'
import { type Client, NaruError, type TopicView } from '@naru/client'
import { HttpError } from '@naru/service-kit'
import { sampleTopic } from '../api-types.ts'

/**
 * A topic has no labels, so these configs also mark it as the console's. The size is one that
 * no user would choose by coincidence.
 */
const configs = {
  'retention.ms': '3600000',
  'retention.bytes': '16008080',
  'segment.ms': '600000',
}
const partitionsPerBroker = 2

const products = [
  { product: 'green tea', priceCents: 850 },
  { product: 'espresso beans', priceCents: 1490 },
  { product: 'mug', priceCents: 1200 },
  { product: 'teapot', priceCents: 3450 },
  { product: 'grinder', priceCents: 8900 },
]
const cities = ['Berlin', 'Lagos', 'Lima', 'Seoul', 'Sydney', 'Toronto']

/** Whether a console has created the topic, which must exist. */
export async function ownsSampleTopic({ admin }: Client): Promise<boolean> {
  const entries = await admin.describeTopicConfigs(sampleTopic)
  const values = new Map(entries.map(({ name, value }) => [name, value]))
  return Object.entries(configs).every(([name, value]) => values.get(name) === value)
}

/** Creates the topic if it is missing. Rejects with status 409 if it is someone else's. */
export async function ensureSampleTopic(client: Client): Promise<TopicView> {
  const { admin } = client
  const { brokers } = await admin.cluster.describe()
  // The controller spreads the leaders, so the failure of any broker moves some.
  const partitions = partitionsPerBroker * brokers.length
  try {
    await admin.createTopic(sampleTopic, { partitions, maxReplicas: 3, configs })
  } catch (error) {
    if (!NaruError.is(error) || error.kafka?.name !== 'TOPIC_ALREADY_EXISTS') throw error
    if (!(await ownsSampleTopic(client))) {
      const problem = 'was not created by the console, or its retention has been changed'
      throw new HttpError(409, `Topic ${sampleTopic} ${problem}`)
    }
  }
  return admin.describeTopic(sampleTopic)
}

export function sampleOrder(random: Random, nowMs: number) {
  const below = (limit: number) => random.uint32() % limit
  const { product, priceCents } = products[below(products.length)] as (typeof products)[number]
  const [customer, quantity] = [below(1000), 1 + below(4)]
  const order = {
    product,
    quantity,
    total: (priceCents * quantity) / 100,
    city: cities[customer % cities.length],
    placedAt: new Date(nowMs).toISOString(),
  }
  return { topic: sampleTopic, key: `customer-${customer}`, value: JSON.stringify(order) }
}
