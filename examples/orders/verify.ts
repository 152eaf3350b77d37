/** Compares what the consumers derived from the events with the shop's own table of orders. */
import type { Pool } from 'pg'
import { verify } from '../support/example.ts'
import type { Billing, Notifications } from './consumers.ts'
import type { OrderEvent, Status } from './shop.ts'

const lifecycle: readonly Status[] = ['placed', 'paid', 'ticketed', 'refunded']

export async function countChanges(db: Pool): Promise<number> {
  return (await db.query('SELECT sum(version)::int AS changes FROM orders')).rows[0].changes
}

export async function verifyConsumers(db: Pool, billing: Billing, notifications: Notifications) {
  const balances = await db.query(`
    SELECT customer, sum(CASE WHEN status IN ('paid', 'ticketed') THEN cents ELSE 0 END)::int
    FROM orders GROUP BY customer`)
  verify(
    `billing has the balance of each of ${balances.rowCount} customers`,
    billing.balances,
    new Map(balances.rows.map(({ customer, sum }) => [customer, sum])),
  )
  const { rows: orders } = await db.query<OrderEvent>('SELECT * FROM orders')
  verify(
    `notifications followed each of ${orders.length} orders in sequence, and no rejected one`,
    notifications.sent,
    new Map(
      orders.map(({ id, status }) => [id, lifecycle.slice(0, lifecycle.indexOf(status) + 1)]),
    ),
  )
}
