import * as sql from '@naru/sql'
import { TopologyTestDriver } from '@naru/streams'
import { encodeRecord, type RawRecord, type TopicFormat } from './case-serde.ts'
import type { Case } from './cases.ts'
import { CaseRegistry } from './registry.ts'

const defaultPartitions = 4
const bytes = { serialize: (data: Buffer) => data, deserialize: (data: Buffer) => data }
const rawSerdes = { keySerde: bytes, valueSerde: bytes }

/** Runs the statements and queries of one case, with arrays for topics. */
export class CaseEngine {
  catalog = sql.emptyCatalog
  readonly registry
  readonly topics = new Map<string, { partitions: number; replicas: number }>()
  readonly records = new Map<string, RawRecord[]>()
  readonly log: sql.ProcessingLogEntry[] = []
  readonly #case: Case
  readonly #runtime

  constructor(test: Case) {
    this.#case = test
    this.registry = new CaseRegistry(test.topics).client
    this.#runtime = {
      functions: sql.builtInFunctions,
      properties: { 'naru.query.semantics': 'ksqldb', ...test.properties },
      registry: this.registry,
      now: Date.now,
      log: (entry: sql.ProcessingLogEntry) => void this.log.push(entry),
      describeTopic: async (name: string) => this.topics.get(name),
    }
    const declared = test.statements.flatMap(declaredTopics)
    for (const { name, partitions, replicas = 1 } of test.topics ?? []) {
      const stated = partitions ?? declared.find((topic) => topic.name === name)?.partitions
      this.#addTopic(name, Number(stated ?? 1), Number(replicas))
    }
    for (const { name, partitions, hasColumns } of declared) {
      if (hasColumns) this.#addTopic(name, partitions)
    }
    for (const { topic } of [...(test.inputs ?? []), ...(test.outputs ?? [])]) this.#addTopic(topic)
  }

  #addTopic(name: string, partitions = defaultPartitions, replicas = 1): void {
    if (!this.topics.has(name)) this.topics.set(name, { partitions, replicas })
  }

  #append(topic: string, records: readonly RawRecord[]): void {
    this.records.set(topic, [...(this.records.get(topic) ?? []), ...records])
  }

  formatOf(topic: string): TopicFormat {
    const source = this.catalog.sources.values().find((candidate) => candidate.topic === topic)
    if (source === undefined) throw new Error(`No stream or table has the topic ${topic}`)
    return { source, registry: this.registry }
  }

  async execute(script: string): Promise<void> {
    for (const statement of sql.parseScript(script)) {
      if (statement.kind === 'insertValues') {
        for (const record of await sql.insertedRecords(statement, this.catalog, this.#runtime))
          this.#append(record.topic, [{ ...record, headers: [] }])
        continue
      }
      if (!sql.changesCatalog(statement))
        throw new Error(`Cannot run ${statement.kind} without a server`)
      const plan = await sql.planStatement(statement, this.catalog, this.#runtime)
      if (plan.createTopic)
        this.#addTopic(
          plan.createTopic.name,
          plan.createTopic.partitions,
          plan.createTopic.replicas,
        )
      for (const { subject, schema } of plan.registerSchemas ?? [])
        await this.registry.register(subject, schema)
      // The round trip through JSON imitates the command topic.
      if (plan.command)
        this.catalog = sql.applyCommand(this.catalog, JSON.parse(JSON.stringify(plan.command)))
      if (plan.deleteTopic) this.topics.delete(plan.deleteTopic)
    }
  }

  async runQueries(): Promise<void> {
    for (const query of this.catalog.queries.values()) await this.#run(query)
  }

  async #run(query: sql.PersistentQuery): Promise<void> {
    const { topology, onError } = sql.compilePersistentQuery(query, this.#runtime)
    const applicationId = `_confluent-ksql-some.ksql.service.idquery_${query.id}`
    using driver = new TopologyTestDriver(topology, { applicationId, onError, caching: false })
    const { repartitionTopics, subtopologies } = topology.plan(applicationId)
    const changelogs = subtopologies.flatMap(({ stores }) => stores.map(({ topic }) => topic))
    for (const name of [...repartitionTopics.keys(), ...changelogs]) this.#addTopic(name)
    const topics = new Set(query.sources.map(({ topic }) => topic))
    const inputs = (this.#case.inputs ?? []).filter(({ topic }) => topics.has(topic))
    for (const input of inputs) {
      await driver
        .input(input.topic, rawSerdes)
        .pipe(await encodeRecord(input, this.formatOf(input.topic)))
    }
    for (const topic of topics.difference(new Set(inputs.map((input) => input.topic)))) {
      await driver.input(topic, rawSerdes).pipe(...(this.records.get(topic) ?? []))
    }
    if (query.sink)
      this.#append(query.sink.topic, await driver.output(query.sink.topic, rawSerdes).read())
  }
}

/** The topics of the `CREATE` statements without a query. */
export function declaredTopics(script: string) {
  try {
    return sql.parseScript(script).flatMap((statement) => {
      if (statement.kind !== 'createSource') return []
      const read = (name: string) =>
        statement.properties.find((property) => property.name === name)?.value.value
      const partitions = Number(read('PARTITIONS')) || undefined
      return {
        name: String(read('KAFKA_TOPIC')),
        partitions,
        hasColumns: statement.columns.length > 0,
      }
    })
  } catch (error) {
    if (error instanceof sql.SqlError) return []
    throw error
  }
}
