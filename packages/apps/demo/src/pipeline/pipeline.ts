/** The pipeline of `naru demo pipeline`, written against the services' HTTP APIs alone. */
import type { DemoResources } from '../demo-resources.ts'
import type { Airport, Flight } from '../flights.ts'
import { NotYet } from '../wait.ts'
import { parseResults, type Results } from './audit.ts'
import type { Services } from './services.ts'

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

/** The streams and tables, each after those that it reads. All names begin with `name`. */
function sourcesOf(name: string) {
  const prefix = `${name.replaceAll('-', '_')}_`
  const source = (kind: 'STREAM' | 'TABLE', suffix: string, define: (topic: string) => string) => {
    const topic = `${name}-${suffix}`
    const id = `${prefix}${suffix.replaceAll('-', '_')}`
    const definition = define(`KAFKA_TOPIC = '${topic}', PARTITIONS = 3, REPLICAS = 3`)
    // Both statements can be repeated if their response is lost.
    const create = `CREATE ${kind} IF NOT EXISTS ${id} ${definition};`
    return { topic, create, drop: `DROP ${kind} IF EXISTS ${id};` }
  }
  return [
    source(
      'TABLE',
      'airports',
      (topic) => `(iata STRING PRIMARY KEY, city STRING, state STRING)
        WITH (${topic}, FORMAT = 'JSON')`,
    ),
    // The columns are those of the registered schema.
    source(
      'STREAM',
      'flights',
      (topic) => `WITH (${topic}, KEY_FORMAT = 'JSON', VALUE_FORMAT = 'AVRO')`,
    ),
    source(
      'STREAM',
      'departures',
      (topic) => `WITH (${topic}) AS
        SELECT origin, id, city, state, delay
        FROM ${prefix}flights JOIN ${prefix}airports ON origin = iata`,
    ),
    source(
      'STREAM',
      'late-flights',
      (topic) => `WITH (${topic}) AS
        SELECT origin, id, city, delay FROM ${prefix}departures WHERE delay >= 15`,
    ),
    source(
      'TABLE',
      'states',
      (topic) => `WITH (${topic}) AS
        SELECT state AS code, AS_VALUE(state) AS state, COUNT(*) AS flights,
               SUM(CASE WHEN delay >= 15 THEN 1 ELSE 0 END) AS late, SUM(delay) AS delay
        FROM ${prefix}departures GROUP BY state`,
    ),
  ]
}

interface ConnectorStatus {
  readonly tasks: readonly { readonly state: string; readonly trace?: string }[]
}

export class Pipeline {
  readonly flightsTopic: string
  readonly #services: Services
  readonly #resources: DemoResources
  /** A sink's connector and file are named after its topic. */
  readonly #sinks: readonly string[]

  constructor(services: Services, resources: DemoResources) {
    const { name } = resources
    this.flightsTopic = `${name}-flights`
    this.#services = services
    this.#resources = resources
    this.#sinks = [`${name}-states`, `${name}-late-flights`]
  }

  /** Registers the schema, starts the queries, and has Connect write their results to files. */
  async deploy(): Promise<void> {
    const { registry, sql, connect } = this.#services.clients
    const sources = sourcesOf(this.#resources.name)
    this.#resources.claim(...this.#sinks.map((sink) => `connect-${sink}`))
    this.#resources.onRemove(() => this.#remove())
    for (const { topic } of sources) await this.#resources.createTopic(topic, 3)
    await registry.call('POST', `/subjects/${this.flightsTopic}-value/versions`, {
      schema: flightSchema,
    })
    for (const { create } of sources) await sql.call('POST', '/ksql', { ksql: create })
    for (const sink of this.#sinks) {
      await connect.call('PUT', `/connectors/${sink}/config`, {
        'connector.class': 'FileStreamSink',
        topics: sink,
        file: this.#fileOf(sink),
        'key.converter': 'StringConverter',
        'value.converter': 'AvroConverter',
      })
    }
  }

  sendAirports(airports: readonly Airport[]): Promise<void> {
    const records = airports.map(({ iata, ...value }) => ({ key: iata, value }))
    return this.#services.clients.rest.produce(`${this.#resources.name}-airports`, 'json', {
      records,
    })
  }

  sendFlights(flights: readonly Flight[]): Promise<void> {
    const body = { value_schema: flightSchema, records: flights.map((value) => ({ value })) }
    return this.#services.clients.rest.produce(this.flightsTopic, 'avro', body)
  }

  async readResults(): Promise<Results> {
    const paths = this.#sinks.map((sink) => this.#fileOf(sink))
    const [states = '', lateFlights = ''] = await this.#services.files.read(paths)
    return parseResults(states, lateFlights)
  }

  /** @throws NotYet with the error of a sink that had failed, so that a timeout can show it. */
  async restartFailedSink(): Promise<void> {
    const { connect } = this.#services.clients
    for (const sink of this.#sinks) {
      const status = await connect.callIfExists('GET', `/connectors/${sink}/status`)
      const [task] = status?.json<ConnectorStatus>().tasks ?? []
      if (task?.state !== 'FAILED') continue
      await connect.call('POST', `/connectors/${sink}/tasks/0/restart`)
      throw new NotYet(`connector ${sink} failed: ${task.trace?.split('\n')[0]}`)
    }
  }

  /** Undoes any part of `deploy`. The demo's own services have ended, and need no requests. */
  async #remove(): Promise<void> {
    const { registry, sql, connect } = this.#services.shared
    const sources = sourcesOf(this.#resources.name).toReversed()
    for (const sink of this.#sinks) await connect?.callIfExists('DELETE', `/connectors/${sink}`)
    for (const { drop } of sources) await sql?.call('POST', '/ksql', { ksql: drop })
    for (const { topic } of sources) {
      await registry?.callIfExists('DELETE', `/subjects/${topic}-value`)
      await registry?.callIfExists('DELETE', `/subjects/${topic}-value?permanent=true`)
    }
    await this.#services.files.remove(this.#sinks.map((sink) => this.#fileOf(sink)))
  }

  #fileOf(sink: string): string {
    return `${this.#services.files.directory}/${sink}.jsonl`
  }
}
