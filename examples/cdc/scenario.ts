/** Reloads and migrates a table while a broker is killed, and compares its copy with it. */
import { type Flight, loadFlights } from '@naru/demo/flights'
import pg from 'pg'
import { createConnector } from '../support/connect.ts'
import { ExampleError, step, verify } from '../support/example.ts'
import { connectors } from './connectors.ts'
import type { Servers } from './servers.ts'

export async function runScenario(servers: Servers, maxRows = Infinity): Promise<void> {
  const flights = (await loadFlights()).flights.slice(0, maxRows)
  const { fromHost, fromWorker } = servers.postgres
  const db = new pg.Pool({ connectionString: fromHost })
  const copy = new pg.Pool({ connectionString: new URL('copy', fromHost).href })
  await db.query('CREATE DATABASE copy')
  await db.query(
    'CREATE TABLE flights (id int PRIMARY KEY, origin text, destination text, delay int)',
  )
  const load = (part: Flight[]) =>
    db.query('INSERT INTO flights SELECT * FROM json_populate_recordset(NULL::flights, $1)', [
      JSON.stringify(part),
    ])

  const half = flights.length / 2
  await load(flights.slice(0, half))
  for (const [name, config] of Object.entries(connectors(fromWorker))) {
    await createConnector(servers.connect, name, config)
  }
  step(`started 2 connectors; the snapshot of ${half} rows is arriving`)
  await verifyCopy(servers)

  await db.query('TRUNCATE flights')
  await load(flights.slice(half))
  await servers.killBroker()
  step(`truncated the table, loaded ${half} other rows, and killed a broker`)

  await db.query("ALTER TABLE flights ADD status text DEFAULT 'on time', DROP origin")
  await db.query('ALTER TABLE flights RENAME delay TO minutes')
  const updated = await db.query("UPDATE flights SET status = 'late' WHERE minutes > 15")
  const deleted = await db.query('DELETE FROM flights WHERE minutes < 0')
  step(`changed 3 columns, updated ${updated.rowCount} rows, and deleted ${deleted.rowCount}`)
  await verifyCopy(servers)

  const { rows: expected } = await db.query('SELECT * FROM flights')
  const { rows: actual } = await copy.query('SELECT id, row_to_json(flights) AS row FROM flights')
  await Promise.all([db.end(), copy.end()])
  verify(
    `the copy has the table's ${expected.length} rows`,
    new Map(actual.map(({ id, row }) => [id, row])),
    new Map(expected.map((row) => [row.id, row])),
  )
}

/** Makes the request of `naru connect verify copy`, which waits for both connectors. */
async function verifyCopy({ connect }: Servers): Promise<void> {
  const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}' }
  const text = await (await fetch(`${connect}/connectors/copy/verify`, request)).text()
  const lines = text.trim().split('\n')
  const events = lines.map((line) => JSON.parse(line)).filter(({ progress }) => !progress)
  const report = events.find(({ table }) => table)?.table
  if (report?.result !== 'equal') {
    throw new ExampleError(`The verification failed: ${JSON.stringify(events)}`)
  }
  step(`verified ${report.rows} rows of ${report.table}`)
}
