/** A small shop's topics, schemas and consumers, for the pages of the console to show. */
import type { Client } from '@naru/client'

const topics = { orders: 6, payments: 3, 'page-views': 6, shipments: 3, inventory: 3 }
const customers = ['ada', 'grace', 'linus', 'margaret', 'dennis', 'barbara', 'edsger']
const items = ['espresso machine', 'kettle', 'grinder', 'filter papers', 'scale']
const tickMs = 500

const fields = [
  { name: 'id', type: 'long' },
  { name: 'carrier', type: 'string' },
]
/** Two versions. */
export const shipmentSchemas = [
  fields,
  [...fields, { name: 'express', type: 'boolean', default: false }],
].map((fields) => JSON.stringify({ type: 'record', name: 'Shipment', namespace: 'shop', fields }))

/** Produces and consumes until it is disposed of. The group `reporting` has no members. */
export async function openShop(client: Client): Promise<AsyncDisposable> {
  for (const [name, partitions] of Object.entries(topics))
    await client.admin.createTopic(name, { partitions, replicas: 3 })
  const producer = client.producer()
  let count = 0
  // Items take turns, so any page of orders has them all.
  let orderCount = 0
  const send = (topic: string, records: number, value: (customer: string) => object) =>
    Array.from({ length: records }, () => {
      const key = customers[count++ % customers.length]!
      return producer.send({
        topic,
        key,
        value: JSON.stringify(value(key)),
        headers: { source: 'web' },
      })
    })
  const tick = () =>
    Promise.all([
      ...send('orders', 2, (customer) => ({
        id: count,
        customer,
        item: items[orderCount++ % items.length],
        total: ((count * 731) % 20_000) / 100,
      })),
      ...send('payments', 1, () => ({ order: count, status: 'captured' })),
      ...send('page-views', 6 + Math.round(5 * Math.sin(count / 300)), (user) => ({
        user,
        path: `/items/${count % 50}`,
      })),
    ])
  for (let round = 0; round < 10; round++) await tick()
  await client.admin.groups.resetOffsets('reporting', {
    to: 'earliest',
    topics: [{ topic: 'orders' }, { topic: 'payments' }],
  })

  const resources = new AsyncDisposableStack()
  const consumer = client.consumer({ groupId: 'billing' })
  const stop = new AbortController()
  const consuming = (async () => {
    for await (const _ of consumer.subscribe('orders', {
      autoOffsetReset: 'latest',
      signal: stop.signal,
    }));
  })().catch(() => {})
  resources.defer(() => consuming)
  resources.defer(() => stop.abort())
  resources.adopt(
    setInterval(() => void tick().catch(() => {}), tickMs),
    clearInterval,
  )
  return resources
}
