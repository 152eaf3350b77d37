/** The service that sells tickets. It writes only to its database, and never to a topic. */
import type { Flight } from '@naru/demo/flights'
import type { Pool } from 'pg'

export type Status = 'placed' | 'paid' | 'ticketed' | 'refunded'

/** The state of an order after a change. */
export interface OrderEvent {
  readonly id: number
  /** Counts the changes of the order, from 1. */
  readonly version: number
  readonly status: Status
  readonly customer: string
  readonly cents: number
}

const checkViolation = '23514'

export async function createShop(db: Pool, flights: readonly Flight[], seats: number) {
  await db.query(`
    CREATE TABLE flights (id int PRIMARY KEY, cents int, seats int CHECK (seats >= 0));
    CREATE TABLE orders (id serial PRIMARY KEY, version int, status text, customer text, cents int);
    CREATE TABLE outbox (
      id bigserial PRIMARY KEY, aggregatetype text, aggregateid text, payload jsonb)`)
  for (const { id, distance } of flights) {
    await db.query('INSERT INTO flights VALUES ($1, $2, $3)', [id, 5000 + 12 * distance, seats])
  }
}

/**
 * Makes a change and records its event in one statement, and so in one transaction: either both are
 * committed, or neither.
 */
function withEvent(change: string): string {
  return `
    WITH changed AS (${change} RETURNING *)
    INSERT INTO outbox (aggregatetype, aggregateid, payload)
    SELECT 'orders', id, to_jsonb(changed) FROM changed RETURNING aggregateid::int AS id`
}

/** Returns the id of the order, or undefined if the flight is sold out. */
export async function placeOrder(db: Pool, customer: string, flightId: number) {
  const insert = withEvent(`
    INSERT INTO orders (version, status, customer, cents)
    SELECT 1, 'placed', $1, cents FROM flights WHERE id = $2`)
  const session = await db.connect()
  try {
    await session.query('BEGIN')
    const { rows } = await session.query<{ id: number }>(insert, [customer, flightId])
    await session.query('UPDATE flights SET seats = seats - 1 WHERE id = $1', [flightId])
    await session.query('COMMIT')
    return rows[0]?.id
  } catch (error) {
    // The event is rolled back with the order, so it is never published.
    await session.query('ROLLBACK')
    if ((error as { code?: string }).code === checkViolation) return undefined
    throw error
  } finally {
    session.release()
  }
}

export async function setStatus(db: Pool, orderId: number, status: Status): Promise<void> {
  const update = withEvent('UPDATE orders SET status = $2, version = version + 1 WHERE id = $1')
  await db.query(update, [orderId, status])
}
