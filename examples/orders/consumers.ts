/** Two services that follow the orders. Each has its own group, and so its own position. */
import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, serdes } from '@naru/client'
import { ordersTopic } from './relay.ts'
import type { OrderEvent, Status } from './shop.ts'

/** Handles many orders at a time, but the events of one order in sequence. */
function follow(client: Client, groupId: string, handle: (event: OrderEvent) => unknown) {
  const consumer = client.consumer({
    groupId,
    valueDeserializer: serdes.json<OrderEvent>(),
  })
  // Delivery is at least once. A real service stores this with its other state.
  const versions = new Map<number, number>()
  return consumer.process(
    ordersTopic,
    async ({ value: event }) => {
      if (event === null || event.version <= (versions.get(event.id) ?? 0)) return
      await handle(event)
      versions.set(event.id, event.version)
    },
    { orderBy: 'key', concurrency: 32, attempts: 3 },
  )
}

export class Billing {
  /** In cents, by customer. */
  readonly balances = new Map<string, number>()
  handled = 0

  run(client: Client): Promise<void> {
    return follow(client, 'billing', ({ status, customer, cents }) => {
      const amount = { placed: 0, paid: cents, ticketed: 0, refunded: -cents }[status]
      this.balances.set(customer, (this.balances.get(customer) ?? 0) + amount)
      this.handled++
    })
  }
}

export class Notifications {
  /** The messages that were sent, by order. */
  readonly sent = new Map<number, Status[]>()
  handled = 0

  run(client: Client): Promise<void> {
    return follow(client, 'notifications', async ({ id, status }) => {
      // Stands for a mail server, whose varying latency would reorder concurrent calls.
      await sleep(Math.random() * 20)
      this.sent.set(id, [...(this.sent.get(id) ?? []), status])
      this.handled++
    })
  }
}
