/** Runs one query, and prints the lines that `measureProcess` expects. */
import * as sql from '@naru/sql'
import { KafkaStreams, StreamsBuilder, type Topology } from '@naru/streams'
import { declarations, type NexmarkQuery, queries } from './queries.ts'

const [name = '', variant, bootstrap = '', output = '', stateDir = '', ...counts] =
  process.argv.slice(2)
const [warmUpEvents, totalEvents] = counts.map(Number)
const query = queries[name] as NexmarkQuery
const finished = Promise.withResolvers<void>()

async function compiled(): Promise<Topology> {
  const functions = sql.builtInFunctions
  const environment = {
    functions,
    properties: {},
    now: Date.now,
    describeTopic: async () => ({ partitions: 1, replicas: 1 }),
  }
  const script = `${declarations} CREATE ${query.kind} result WITH (KAFKA_TOPIC = '${output}') AS ${query.select}`
  let catalog = sql.emptyCatalog
  for (const statement of sql.parseScript(script).filter(sql.changesCatalog)) {
    const { command = {} } = await sql.planStatement(statement, catalog, environment)
    catalog = sql.applyCommand(catalog, command)
  }
  const [persistent] = catalog.queries.values()
  const runtime = { functions, now: Date.now, log: finished.reject }
  return sql.compilePersistentQuery(persistent as sql.PersistentQuery, runtime).topology
}

function handwritten(): Topology {
  const builder = new StreamsBuilder()
  query.build(builder, output)
  return builder.build()
}

const topology = variant === 'sql' ? await compiled() : handwritten()
const parents = topology
  .plan(output)
  .subtopologies.flatMap(({ nodes }) => nodes)
  .filter((node) => node.kind === 'source' && node.topics.includes(query.input))
  .map((node) => node.name)
let seen = 0
const counter = {
  process() {
    if (++seen === warmUpEvents) process.stdout.write('warm\n')
    if (seen === totalEvents) finished.resolve()
  },
}
topology.addProcessor('counter', () => counter, { parents })

const streams = new KafkaStreams(topology, {
  applicationId: output,
  bootstrap,
  stateDir,
  processingGuarantee: 'at_least_once',
})
// A recovery would count events twice.
await streams.on('recovery', finished.reject).start()
await finished.promise
await streams.close()
process.stdout.write('done\n')
process.stdin.resume()
