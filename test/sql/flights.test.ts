import { join } from 'node:path'
import { connect, serdes } from '@naru/client'
import { type Flight, loadFlights } from '@naru/demo/flights'
import { startCluster } from '@naru/testing'
import { expect, it } from 'vitest'
import { weekMs } from '../streams/flights/week.ts'
import { smallInternalTopics } from '../support/internal-topics.ts'
import { isExtended } from '../support/run-length.ts'
import { ServiceProcess } from '../support/service-process.ts'
import { executeSql, queryRows } from '../support/sql-client.ts'

const layoverMs = 2 * 3_600_000
const poll = { timeout: 150_000, interval: 300 }
/** The flights are from 2001, and no window or topic may expire. */
const grace = 'GRACE PERIOD 20000 DAYS'

const flightsOf = (name: string) => `
  CREATE STREAM ${name} (id INT, time BIGINT, delay INT, origin STRING, destination STRING)
  WITH (KAFKA_TOPIC='${name}', PARTITIONS=2, VALUE_FORMAT='JSON', TIMESTAMP='time');`

const pipeline = `${flightsOf('inbound')} ${flightsOf('outbound')}
  CREATE STREAM connections AS
    SELECT i.destination AS hub, i.id AS first_leg, o.id AS second_leg, o.delay AS delay
    FROM inbound i JOIN outbound o WITHIN 2 HOURS ${grace} ON i.destination = o.origin
    WHERE o.time > i.time;
  CREATE TABLE weekly AS
    SELECT hub, COUNT(*) AS total, SUM(delay) AS delay
    FROM connections WINDOW TUMBLING (SIZE 7 DAYS, ${grace}) GROUP BY hub;`

const sorted = (rows: readonly unknown[][]) => rows.map(String).sort()

function batchResult(flights: readonly Flight[]) {
  const departures = Map.groupBy(flights, ({ origin }) => origin)
  const connections = flights.flatMap((first) =>
    (departures.get(first.destination) ?? [])
      .filter(({ time }) => time > first.time && time - first.time <= layoverMs)
      .map((second) => ({ first, second })),
  )
  const groups = Map.groupBy(
    connections,
    ({ second }) => `${second.origin},${second.time - (second.time % weekMs)}`,
  )
  return {
    connections: sorted(connections.map(({ first, second }) => [first.id, second.id])),
    weekly: sorted(
      [...groups].map(([key, group]) => [
        key,
        group.length,
        group.reduce((sum, { second }) => sum + second.delay, 0),
      ]),
    ),
  }
}

it('a windowed join and aggregate equals the batch result after one of two servers is killed', {
  timeout: 400_000,
}, async () => {
  const quarter = isExtended ? 5000 : 1250
  const flights = (await loadFlights()).flights.slice(0, 4 * quarter)
  await using cluster = await startCluster({
    config: {
      ...smallInternalTopics,
      'group.min.session.timeout.ms': 1000,
      'log.retention.ms': -1,
    },
  })
  const start = (name: string) =>
    ServiceProcess.start('sql', cluster.bootstrap, [
      `state.dir=${join(cluster.directory, name)}`,
      'session.timeout.ms=4000',
      ...(isExtended ? [] : ['ksql.query.threads=1']),
    ])
  await using survivor = await start('a')
  await using victim = await start('b')
  await using client = await connect(cluster.bootstrap)
  const producer = client.producer({ valueSerializer: serdes.json() })
  const send = (part: readonly Flight[]) =>
    producer.sendAll(
      part.flatMap((value) =>
        ['inbound', 'outbound'].map((topic) => ({ topic, key: `${value.id}`, value })),
      ),
    )
  const weekly = async (server: ServiceProcess, where = '') =>
    sorted(await queryRows(server, `SELECT hub, WINDOWSTART, total, delay FROM weekly ${where}`))

  const entities = await executeSql(victim, pipeline)
  for (const { commandStatus } of entities.slice(2)) {
    for (const server of [survivor, victim]) {
      const runningTasks = async () => {
        const [{ queryDescription }] = await executeSql(server, `EXPLAIN ${commandStatus.queryId};`)
        return queryDescription.tasksMetadata.filter(
          ({ state }: { state: string }) => state === 'running',
        ).length
      }
      await expect.poll(runningTasks, poll).toBeGreaterThan(0)
    }
  }

  const early = flights.slice(0, quarter)
  await send(early)
  const partial = batchResult(early).weekly
  await expect.poll(() => weekly(survivor), poll).toEqual(partial)
  const hubs = ['ATL', 'DEN', 'DFW', 'LAX', 'ORD', 'PHX']
  for (const server of [survivor, victim]) {
    const rows = await weekly(server, `WHERE hub IN (${hubs.map((hub) => `'${hub}'`)})`)
    expect(rows).toEqual(partial.filter((row) => hubs.includes(row.slice(0, 3))))
  }

  const written = async () =>
    (await client.offsets('CONNECTIONS', 'latest')).values().reduce((a, b) => a + b)
  const before = await written()
  await send(flights.slice(quarter, 3 * quarter))
  await expect
    .poll(written, { ...poll, interval: 10 })
    .toBeGreaterThan(before + BigInt(quarter / 10))
  await victim.terminate('SIGKILL')
  await send(flights.slice(3 * quarter))

  const expected = batchResult(flights)
  await expect.poll(() => weekly(survivor), poll).toEqual(expected.weekly)
  expect(
    sorted(await queryRows(survivor, 'SELECT first_leg, second_leg FROM connections')),
  ).toEqual(expected.connections)
})
