/** Changes a table while a broker is killed, and compares both copies with it. */
import { isDeepStrictEqual } from 'node:util'
import { type Flight, loadFlights } from '@naru/demo/flights'
import pg from 'pg'
import { createConnector } from '../support/connect.ts'
import { step, verify, waitFor } from '../support/example.ts'
import { connectors } from './connectors.ts'
import type { Servers } from './servers.ts'
import { type Row, type Table, Targets } from './targets.ts'

const slowly = { intervalMs: 2000, timeoutMs: 240_000 }

export async function runScenario(servers: Servers): Promise<void> {
  const { flights } = await loadFlights()
  const ids = flights.map(({ id }) => id)
  const targets = new Targets(servers)
  await targets.prepare()
  const db = new pg.Pool({ connectionString: servers.fromHost.postgres })
  await db.query(
    'CREATE TABLE flights (id int PRIMARY KEY, origin text, destination text, delay int)',
  )
  const rows = 'json_populate_recordset(NULL::flights, $1)'
  const schedule = (part: Flight[]) =>
    db.query(`INSERT INTO flights SELECT id, origin, destination FROM ${rows}`, [
      JSON.stringify(part),
    ])

  const half = flights.length / 2
  await schedule(flights.slice(0, half))
  for (const [name, config] of Object.entries(connectors(servers))) {
    await createConnector(servers.connect, name, config)
  }
  await waitFor('the snapshot', async () => (await targets.readIndex([0])).size > 0, slowly)
  step(`started 3 connectors; the snapshot of ${half} rows is arriving`)

  await schedule(flights.slice(half))
  await servers.killBroker()
  step(`inserted ${half} more rows, and killed a broker`)
  const updated = await db.query(
    `UPDATE flights SET delay = landed.delay FROM ${rows} landed WHERE flights.id = landed.id`,
    [JSON.stringify(flights)],
  )
  const deleted = await db.query('DELETE FROM flights WHERE delay < 0')
  step(`updated ${updated.rowCount} rows, and deleted ${deleted.rowCount}`)

  const { rows: remaining } = await db.query<Row>('SELECT * FROM flights')
  await db.end()
  const table: Table = new Map(remaining.map((row) => [row.id, row]))
  const copies = {
    'the OpenSearch index': () => targets.readIndex(ids),
    'a replay of the S3 archive': () => targets.replayArchive(),
  }
  for (const [name, read] of Object.entries(copies)) {
    // The deletes come last in every partition.
    const hasFinalKeys = async () =>
      isDeepStrictEqual(new Set((await read()).keys()), new Set(table.keys()))
    await waitFor(`the deletes in ${name}`, hasFinalKeys, slowly)
    verify(`${name} has the table's ${table.size} rows`, await read(), table)
  }
}
