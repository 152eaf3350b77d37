// Each use case succeeds, fails if its data is corrupted on the way, and cleans up after Ctrl-C.
import { join } from 'node:path'
import { connect } from '@naru/client'
import { startCluster } from '@naru/testing'
import pg from 'pg'
import { beforeAll, describe, expect, it } from 'vitest'
import { Notifications } from '../../examples/orders/consumers.ts'
import { ordersTopic, outboxRelay } from '../../examples/orders/relay.ts'
import { createShop, placeOrder, setStatus } from '../../examples/orders/shop.ts'
import { createConnector } from '../../examples/support/connect.ts'
import { installPostgres, startPostgres } from '../connectors/servers/postgres.ts'
import { isExtended } from '../support/run-length.ts'
import { root } from '../support/sources.ts'
import { corrupt, runUseCase, useCaseTimeoutMs } from '../support/use-case.ts'

const timeout = useCaseTimeoutMs + 60_000
const example = (name: string) => join(root, 'examples', name, 'main.ts')
const ordersSuccess = 'each of 800 orders in sequence'

beforeAll(async () => void (await installPostgres()))

describe.each([
  {
    name: 'orders',
    script: example('orders'),
    success: ordersSuccess,
    midway: 'started the outbox relay',
    corruption: corrupt('parse', '"status": "ticketed"', '"status": "refunded"'),
  },
  {
    name: 'machine-learning',
    script: example('machine-learning'),
    success: 'later, unseen flights',
    midway: 'published model 2',
    corruption: corrupt('stringify', '"distance":1750}', '"distance":1751}'),
  },
  {
    name: 'regions',
    script: example('regions'),
    success: 'the national arrivals of',
    midway: 'killed the western cluster',
    corruption: corrupt('parse', '"destination":"LAS"', '"destination":"LAX"'),
  },
  {
    name: 'cdc without containers',
    script: join(import.meta.dirname, 'cdc/main.ts'),
    args: isExtended ? [] : ['2000'],
    success: "the copy has the table's",
    midway: 'started 2 connectors',
    corruption: corrupt('parse', '"destination":"LAS"', '"destination":"LAX"'),
  },
])('$name', { timeout }, ({ script, args = [], success, midway, corruption }) => {
  it('verifies its result', async () => {
    const result = await runUseCase(args, { script })
    expect(result, result.stderr).toMatchObject({ code: 0, leftovers: [] })
    expect(result.stdout).toContain(success)
  })

  it('exits with 1 on a mismatch', async () => {
    const result = await runUseCase(args, { script, node: corruption })
    expect(result, result.stderr).toMatchObject({ code: 1, leftovers: [] })
    expect(result.stderr).toMatch(/Mismatch in .* is .*, expected /)
  })

  it('leaves nothing behind after Ctrl-C', async () => {
    const result = await runUseCase(args, { script, interruptAt: midway })
    expect(result, result.stderr).toMatchObject({ code: 130, leftovers: [] })
  })
})

it('orders succeeds on an existing PostgreSQL server, and leaves it as it was', {
  timeout,
}, async () => {
  await using server = await startPostgres()
  const { user, password, host, port } = server.connection
  const url = `postgresql://${user}:${password}@${host}:${port}/postgres`
  const result = await runUseCase(['--postgres', url], { script: example('orders') })
  expect(result, result.stderr).toMatchObject({ code: 0, leftovers: [] })
  expect(result.stdout).toContain(ordersSuccess)
  const db = new pg.Client(url)
  await db.connect()
  const { rows } = await db.query(`
    SELECT slot_name FROM pg_replication_slots
    UNION SELECT datname FROM pg_database WHERE datname LIKE 'naru%'`)
  await db.end()
  expect(rows).toEqual([])
})

it('orders relays the events that precede its connector in sequence', { timeout }, async () => {
  await using server = await startPostgres()
  const { user, password, host, port } = server.connection
  const url = `postgresql://${user}:${password}@${host}:${port}/postgres`
  await using stack = new AsyncDisposableStack()
  const db = stack.adopt(new pg.Pool({ connectionString: url }), (pool) => pool.end())
  await createShop(db, [], 0)
  await db.query('INSERT INTO flights VALUES (1, 100, 1)')
  await placeOrder(db, 'ada', 1)
  await setStatus(db, 1, 'paid')
  // Stores the first event behind the second, as concurrent inserts sometimes do.
  await db.query('UPDATE outbox SET payload = payload WHERE id = 1')

  const cluster = stack.use(await startCluster())
  const worker = await cluster.startService('connect', { 'exactly.once.source.support': 'enabled' })
  const client = stack.use(await connect(cluster.bootstrap))
  await client.admin.createTopic(ordersTopic)
  await createConnector(worker.url, 'outbox-relay', outboxRelay(url))
  const notifications = new Notifications()
  void notifications.run(client)
  await expect.poll(() => notifications.sent.get(1), { timeout }).toContain('paid')
  expect(notifications.sent.get(1)).toEqual(['placed', 'paid'])
})
