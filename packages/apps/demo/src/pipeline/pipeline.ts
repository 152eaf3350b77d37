/** The pipeline of `naru demo pipeline`, written against the services' HTTP APIs alone. */
import { join } from 'node:path'
import type { Airport, Flight } from '../flights.ts'
import { callService, produce } from './http.ts'

/** The base URL of each service. */
export type Services = Readonly<Record<'registry' | 'rest' | 'sql' | 'connect', string>>

export const outputFiles = { lateFlights: 'late-flights.jsonl', states: 'states.jsonl' }

const flightSchema = JSON.stringify({
  type: 'record',
  name: 'Flight',
  fields: [
    { name: 'id', type: 'int' },
    { name: 'time', type: 'long' },
    { name: 'delay', type: 'int' },
    { name: 'distance', type: 'int' },
    { name: 'origin', type: 'string' },
    { name: 'destination', type: 'string' },
  ],
})

const statements = `
  SET 'auto.offset.reset' = 'earliest';

  CREATE TABLE airports (iata STRING PRIMARY KEY, city STRING, state STRING)
    WITH (KAFKA_TOPIC = 'airports', PARTITIONS = 3, REPLICAS = 3, FORMAT = 'JSON');

  -- The columns are those of the registered schema.
  CREATE STREAM flights
    WITH (KAFKA_TOPIC = 'flights', PARTITIONS = 3, REPLICAS = 3,
          KEY_FORMAT = 'JSON', VALUE_FORMAT = 'AVRO');

  CREATE STREAM departures AS
    SELECT origin, id, city, state, delay FROM flights JOIN airports ON origin = iata;

  CREATE STREAM late_flights AS
    SELECT origin, id, city, delay FROM departures WHERE delay >= 15;

  CREATE TABLE states AS
    SELECT state AS code, AS_VALUE(state) AS state, COUNT(*) AS flights,
           SUM(CASE WHEN delay >= 15 THEN 1 ELSE 0 END) AS late, SUM(delay) AS delay
    FROM departures GROUP BY state;`

/** Registers the schema, starts the queries, and has Connect write their results to `directory`. */
export async function deploy(services: Services, directory: string): Promise<void> {
  const { registry, sql, connect } = services
  await callService(`${registry}/subjects/flights-value/versions`, { schema: flightSchema })
  await callService(`${sql}/ksql`, { ksql: statements })
  const sinks = { LATE_FLIGHTS: outputFiles.lateFlights, STATES: outputFiles.states }
  for (const [topic, file] of Object.entries(sinks)) {
    const config = {
      'connector.class': 'FileStreamSink',
      topics: topic,
      file: join(directory, file),
      'key.converter': 'StringConverter',
      'value.converter': 'AvroConverter',
    }
    await callService(`${connect}/connectors`, { name: file, config })
  }
}

export function sendAirports({ rest }: Services, airports: readonly Airport[]): Promise<void> {
  const records = airports.map(({ iata, ...value }) => ({ key: iata, value }))
  return produce(`${rest}/topics/airports`, 'json', { records })
}

export function sendFlights({ rest }: Services, flights: readonly Flight[]): Promise<void> {
  const records = flights.map((value) => ({ value }))
  return produce(`${rest}/topics/flights`, 'avro', { value_schema: flightSchema, records })
}
