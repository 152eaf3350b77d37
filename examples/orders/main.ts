import { parseArgs } from 'node:util'
import { connect } from '@naru/client'
import { loadFlights } from '@naru/demo/flights'
import { startCluster } from '@naru/testing'
import pg from 'pg'
import { createConnector } from '../support/connect.ts'
import { runExample, step, untilExit, waitFor } from '../support/example.ts'
import { createDatabase, startPostgres } from '../support/postgres.ts'
import { Billing, Notifications } from './consumers.ts'
import { ordersTopic, outboxRelay } from './relay.ts'
import { createShop, placeOrder, setStatus } from './shop.ts'
import { countChanges, verifyConsumers } from './verify.ts'

const seatsPerFlight = 8
const customers = Array.from({ length: 10 }, (_, index) => `customer-${index + 1}`)

await runExample(async () => {
  const { postgres } = parseArgs({ options: { postgres: { type: 'string' } } }).values
  const { url } = await untilExit(postgres ? createDatabase(postgres) : startPostgres())
  const flights = (await loadFlights()).flights.slice(0, 100)
  const cluster = await untilExit(startCluster({ brokers: 3 }))
  const worker = await cluster.startService('connect', { 'exactly.once.source.support': 'enabled' })
  const client = await connect(cluster.bootstrap)
  const db = new pg.Pool({ connectionString: url })
  step('started PostgreSQL, 3 brokers and a Connect worker')

  await createShop(db, flights, seatsPerFlight)
  await client.admin.createTopic(ordersTopic, { partitions: 6, replicas: 3 })
  await createConnector(worker.url, 'outbox-relay', outboxRelay(url))
  const billing = new Billing()
  void billing.run(client)
  step('started the outbox relay and the billing service')

  let soldOut = 0
  const shop = async (customer: string) => {
    for (const flight of flights) {
      const id = await placeOrder(db, customer, flight.id)
      if (id === undefined) soldOut++
      // Every tenth order is abandoned.
      if (id === undefined || id % 10 === 0) continue
      await setStatus(db, id, 'paid')
      await setStatus(db, id, 'ticketed')
      if (flight.delay >= 60) await setStatus(db, id, 'refunded')
    }
  }
  await Promise.all(customers.map(shop))
  const changes = await countChanges(db)
  step(`the shop committed ${changes} changes, and rolled back ${soldOut} orders`)

  const caughtUp = (name: string, service: { handled: number }) =>
    waitFor(
      () => `${name}, which has handled ${service.handled} of ${changes} events`,
      () => service.handled >= changes,
    )
  await caughtUp('billing', billing)
  step('billing is up to date; starting the notification service from the first event')
  const notifications = new Notifications()
  void notifications.run(client)
  await caughtUp('notifications', notifications)
  step('notifications are up to date\n')

  await verifyConsumers(db, billing, notifications)
})
